apiVersion: v2
name: whale
description: A chain-replicated, log-structured key-value store
version: 0.15.1
appVersion: 0.15.1
kubeVersion: ">=1.31.0-0"
