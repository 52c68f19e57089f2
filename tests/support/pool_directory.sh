#!/bin/sh
# Prints where tests keep their pools. In memory they are made faster, but a container's
# /dev/shm has only 64 MiB. The size decides and not the free space, so that all tests agree.
size_mib=$(df --output=size -m /dev/shm 2>/dev/null | tail -n 1)
if [ "${size_mib:-0}" -ge 2048 ]; then echo /dev/shm; else echo /var/tmp; fi
