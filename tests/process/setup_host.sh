#!/usr/bin/env bash
# A host of setup_test.sh, whose files are in the directory $DISK.
#
#   setup_host.sh boot DISK WHALE    as process 1 of new namespaces
#
# Under the names scp, ssh and systemctl, it does what the manual needs of those.
set -euo pipefail

install_package() { # WHALE
  local deploy
  deploy=$(dirname "$(realpath "$0")")/../../deploy
  install -D -t /usr/share/whale "$deploy"/{make,install,push}_access.sh
  install -D -t /usr/share/whale/access_parts "$deploy"/access_parts/*
  install -D -t /usr/share/whale/example "$deploy"/example/{etcd,gateway.env,host1.toml}
  install -D -t /usr/lib/systemd/system "$deploy"/systemd/*.service
  touch /usr/bin/whale
  mount --bind "$1" /usr/bin/whale
}

start_unit() { # NAME
  local unit=/usr/lib/systemd/system/$1.service command user
  user=$(sed -n 's/^User=//p' "$unit")
  read -ra command < <(sed -n 's/^ExecStart=//p' "$unit")
  if [[ $1 == etcd ]]; then
    mapfile -t command < <(echo env && grep ^ETCD /etc/default/etcd && echo etcd)
  fi
  install -d -o "$user" -g "$user" "/var/lib/$user"
  echo "$1" >"$DISK/enabled/$1"
  # Restart=on-failure: the gateway ends if the cluster has not formed.
  (cd / && until setpriv --reuid "$user" --regid "$user" --init-groups "${command[@]}"; do
    sleep 1
  done) </dev/null &>>"$DISK/log/$1" &
}

serve_ssh() {
  local script code=0
  script=$(cat "$DISK/script")
  PATH=/usr/local/bin:/usr/bin:/usr/sbin bash -c "$script" <"$DISK/input" &>"$DISK/output" || code=$?
  echo $code | tee "$DISK/exit_code" >/dev/null
}

boot() { # DISK WHALE
  export DISK=$1 WHALE_MACHINE=$HOSTNAME
  local directory unit hosts name
  hosts=$(</etc/hosts)
  mkdir -p "$DISK"/{home,log,enabled}
  # The host's own /proc hides the boot id of as_host.sh.
  [[ -e $DISK/boot_id ]] || sed 's/[^-]*$/7e577e577e57/' /proc/sys/kernel/random/uuid >"$DISK/boot_id"
  mount --bind "$DISK/boot_id" /proc/sys/kernel/random/boot_id
  for directory in /etc /usr /var/lib; do
    mkdir -p "$DISK"/{upper,work}"$directory"
    mount -t overlay overlay "$directory" \
      -o "lowerdir=$directory,upperdir=$DISK/upper$directory,workdir=$DISK/work$directory"
  done
  echo "$hosts" >/etc/hosts
  getent passwd whale >/dev/null || useradd --system --user-group whale
  [[ $2 == /usr/bin/whale ]] || install_package "$2"
  for name in scp ssh systemctl; do ln -sf "$(realpath "$0")" /usr/local/bin/$name; done
  [[ -p $DISK/script ]] || mkfifo "$DISK"/{script,exit_code}
  for unit in "$DISK"/enabled/*; do [[ ! -e $unit ]] || start_unit "${unit##*/}"; done
  touch "$DISK/up"
  while :; do serve_ssh; done
}

case ${0##*/} in
  scp) # -r SOURCE [USER@]MACHINE:[NAME]
    [[ $1 == -r && ${3/#app:/host4:} =~ host([0-9]):(.*) ]]
    cp -r "$2" "$DISK/../${BASH_REMATCH[1]}/home/${BASH_REMATCH[2]}"
    ;;
  ssh) # -o OPTION root@HOST SCRIPT
    target=$DISK/../${3#root@host}
    cat >"$target/input"
    echo "$4" >"$target/script"
    code=$(cat "$target/exit_code")
    cat "$target/output"
    exit "$code"
    ;;
  systemctl) # restart|enable FLAG... UNIT..., or is-active, start or enable of etcd
    [[ $1 != is-active && $1 != start && $* != "enable --quiet etcd" ]] || exit 0
    if [[ $* == "restart etcd" ]]; then # the loop of start_unit starts it again
      kill -KILL "$(pgrep -x etcd)"
      exit
    fi
    [[ $1 == restart || "$1 $2" == "enable --now" ]]
    for word in "${@:2}"; do [[ $word == --* ]] || start_unit "$word"; done
    ;;
  *) boot "${@:2}" ;;
esac
