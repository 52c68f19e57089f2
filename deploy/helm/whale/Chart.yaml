apiVersion: v2
name: whale
description: A chain-replicated, log-structured key-value store
version: 0.22.0
appVersion: 0.22.0
kubeVersion: ">=1.31.0-0"
