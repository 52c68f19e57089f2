#!/usr/bin/env bash
# Checks clients in Go, PHP and Ruby with their language's own tools. The scripts that run
# the clients call it, because tests/lint.sh does not require these languages.
#
#   lint.sh FILE...
set -uo pipefail

# gofmt, and the warnings of PHP and Ruby, leave the exit code 0. So any output is a finding.
findings() { # FILE
  case $1 in
    *.go) gofmt -d "$1" && GO111MODULE=off GOPATH=/usr/share/gocode go vet "$1" ;;
    *.php) php -n -d error_reporting=-1 -d display_errors=stderr -l "$1" >/dev/null ;;
    *.rb) ruby -w -c "$1" >/dev/null ;;
    *) echo "there is no check for this language" ;;
  esac
}

failed=0
for file; do
  if ! output=$(findings "$file" 2>&1) || [[ -n $output ]]; then
    printf '%s fails its check:\n%s\n' "$file" "$output" >&2
    failed=1
  fi
done
exit "$failed"
