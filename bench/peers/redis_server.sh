# shellcheck shell=bash
# How bench/compare.sh and bench/redis.sh run Redis, Valkey, or another program
# with their flags. It never touches a disk.

# "Valkey 9.1.0"
redis_title() { # program
  "$1" --version | sed -E 's/^([^ ]+) .* v=([^ ]+).*/\1 \2/'
}

# Prints the numbers of I/O threads to try, one per line.
redis_thread_choices() { # a number, or "best"
  [[ $1 == best ]] || { echo "$1" && return; }
  local threads
  for ((threads = 1; threads <= $(nproc) && threads <= 8; threads *= 2)); do
    echo "$threads"
  done
}

redis_has_replicas() { # port count
  local info
  info=$(redis-cli -p "$1" info replication 2>/dev/null) &&
    [[ $(grep -c '^slave[0-9]*:.*state=online' <<<"$info") -eq $2 ]]
}

# Starts a primary and its replicas on consecutive ports, and adds them to the
# caller's array `pids`. Only the primary has clients, and so I/O threads.
start_redis_servers() { # program directory port replicas threads
  local server arguments deadline=$((SECONDS + 60))
  for ((server = 0; server <= $4; ++server)); do
    rm -rf "$2/redis-$(($3 + server))"
    mkdir "$2/redis-$(($3 + server))"
    arguments=(--port $(($3 + server)) --bind 127.0.0.1 --save '' --appendonly no
      --dir "$2/redis-$(($3 + server))" --repl-diskless-sync-delay 0)
    if [[ $server -gt 0 ]]; then
      arguments+=(--replicaof "127.0.0.1 $3")
    elif [[ $5 -gt 1 ]]; then
      arguments+=(--io-threads "$5")
      # From version 8 on, the threads always read.
      [[ $(redis_title "$1") != *\ [67].* ]] || arguments+=(--io-threads-do-reads yes)
    fi
    "$1" "${arguments[@]}" >>"$2/redis.log" 2>&1 &
    pids+=($!)
  done
  until redis_has_replicas "$3" "$4"; do
    if [[ $SECONDS -ge $deadline ]] || ! kill -0 "${pids[-1 - $4]}" 2>/dev/null; then
      echo "${0##*/}: $1 did not start:" >&2
      tail -5 "$2/redis.log" >&2
      exit 2
    fi
    sleep 0.05
  done
}
