# shellcheck shell=sh
# The HTTP ports of the hosts of make_access.sh, in the current directory, and the
# configuration for Prometheus that follows from them. The ports have no authentication, so
# they are on loopback until the operator opens them.

http_hosts='coordinator:http-host serve:http-host redis:metrics-host'
loopback='"127.0.0.1"' everywhere='"0.0.0.0"'

# The change is recorded even if this directory has the new value already, because it may
# have taken that value from one host that was edited by hand.
move_http() { # OLD NEW
  need_hosts
  for pair in $http_hosts; do
    old=$1
    [ -n "$(setting "$(first_config)" "${pair%:*}" "${pair#*:}")" ] || old=''
    record whale.toml.changes "${pair%:*}|${pair#*:}|$old|$2"
  done
  apply_settings
}
open_http() { move_http "$loopback" "$everywhere"; }
close_http() { move_http "$everywhere" "$loopback"; }

# Any other address belongs to one host, and the others could not listen on it.
suits_all_hosts() { [ "$1" = "$loopback" ] || [ "$1" = "$everywhere" ]; } # ADDRESS

list_http_ports() { # prints open|closed HOST:PORT
  for pair in coordinator:http serve:http redis:metrics; do
    for host in $(hosts_with "${pair%:*}"); do
      port=$(setting "$host/whale.toml" "${pair%:*}" "${pair#*:}-port")
      [ -n "$port" ] || continue
      case $(setting "$host/whale.toml" "${pair%:*}" "${pair#*:}-host") in
        '' | ?127.* | ?localhost[\"\']* | ?::1[\"\']*) echo "closed $host:$port" ;;
        *) echo "open $host:$port" ;;
      esac
    done
  done
}

# Without a target there is no file, since Prometheus would accept it and then raise no alert.
write_scrape_configuration() {
  ports=$(list_http_ports)
  if ! echo "$ports" | grep -q ^open; then
    [ ! -e prometheus.yml ] || echo "Removed prometheus.yml, because all HTTP ports are on loopback. See --open-http."
    rm -f prometheus.yml
    return
  fi
  cat >prometheus.yml <<END
# For Prometheus. make_access.sh writes this file again with each change.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: whale
    static_configs:
      - targets:
$(echo "$ports" | sed -n 's/^open /          - /p')
END
  closed=$(echo "$ports" | sed -n 's/^closed //p' | xargs)
  [ -z "$closed" ] ||
    say "warning: prometheus.yml leaves out $closed, which listen on loopback. --open-http opens them"
}
