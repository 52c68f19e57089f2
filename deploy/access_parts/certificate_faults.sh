# shellcheck shell=sh
# Why the peers of a host would refuse its certificate, for install_access.sh.
#
# What a host needs depends on its SETTINGS, which are its whale.toml, and on ETCD, which is
# its /etc/default/etcd. Either file may be absent. A need is a line of one of these forms:
#
#   usage serverAuth|clientAuth    name HOST    common-name NAME

# As in `whale`, a key at the top of the file applies unless the table has it too.
value_of() { # SETTINGS TABLE KEY
  { setting "$1" "$2" "$3" && sed -n "/^ *\[/q; s/^ *$3 *= *//p" "$1"; } |
    sed -n "1{s/[[:space:]]*\(#.*\)\{0,1\}\$//; s/[\"']//g; p;}"
}

print_name_need() { # [SCHEME://]HOST[:PORT], which may be empty
  echo "$1" | sed -E '/^$/d; s|.*//||; s/^\[(.*)\].*/\1/; s/^([^:]*):[0-9]*$/\1/; s/^/name /'
}

# An operator may have given one service a certificate of its own.
is_installed_certificate() { # PATH DESTINATION
  [ "$1" = /etc/whale/cert.pem ] || [ "$1" = "$(realpath -ms "$2")/cert.pem" ]
}

needs_of_whale() { # SETTINGS DESTINATION
  if ! has_table "$1" coordinator && ! has_table "$1" serve && ! has_table "$1" redis; then
    # The services get their settings in another way, and the files are those of a server.
    printf 'usage %s\n' clientAuth serverAuth
    return
  fi
  for pair in coordinator:advertise serve:fabric-advertise serve:fabric-advertise-clients redis:sentinel-advertise; do
    table=${pair%:*}
    has_table "$1" "$table" || continue
    certificate=$(value_of "$1" "$table" tls-cert)
    [ -z "$certificate" ] || is_installed_certificate "$certificate" "$2" || continue
    echo "usage clientAuth"
    [ "$table" != redis ] || [ "$(value_of "$1" redis tls)" = true ] || continue
    echo "usage serverAuth"
    print_name_need "$(value_of "$1" "$table" "${pair#*:}")"
  done
}

# etcd reads the certificate for each new connection, and has no old one to fall back on.
needs_of_etcd() { # ETCD DESTINATION
  [ -e "$1" ] || return 0
  if is_installed_certificate "$(etcd_setting CERT_FILE "$1")" "$2"; then
    for url in $(etcd_setting ADVERTISE_CLIENT_URLS "$1" | tr , ' '); do print_name_need "$url"; done
  fi
  if is_installed_certificate "$(etcd_setting PEER_CERT_FILE "$1")" "$2"; then
    for url in $(etcd_setting INITIAL_ADVERTISE_PEER_URLS "$1" | tr , ' '); do print_name_need "$url"; done
    etcd_setting PEER_CERT_ALLOWED_CN "$1" | sed '/^$/d; s/^/common-name /'
  fi
}

needs_of_host() { # SETTINGS ETCD DESTINATION
  { needs_of_whale "$1" "$3" && needs_of_etcd "$2" "$3"; } | sort -u
}

# Prints one line for each need that cert.pem does not meet.
# REQUIRES: its chain leads to ca.pem, or else every usage counts as missing.
certificate_faults() { # DIRECTORY NEEDS
  if has_expired "$1/cert.pem" "$1/ca.pem"; then echo "has expired, or its CA has"; fi
  echo "$2" | while read -r kind wanted; do
    case $kind in
      usage) has_usage "$1/cert.pem" "$1/ca.pem" "$wanted" || echo "does not allow the usage $wanted" ;;
      name) has_name "$1/cert.pem" "$wanted" || echo "is missing the name $wanted" ;;
      common-name)
        has_common_name "$1/cert.pem" "$wanted" ||
          echo "is missing the common name $wanted, which ETCD_PEER_CERT_ALLOWED_CN requires" ;;
    esac
  done
}
