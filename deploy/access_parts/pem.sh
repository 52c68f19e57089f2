# shellcheck shell=sh
# What make_access.sh and install_access.sh ask about certificates.

# Else openssl spends half of its time on the public CAs, which play no part here.
export SSL_CERT_FILE=/dev/null

is_signed() { # CERTIFICATE CA [PURPOSE]
  openssl verify -no_check_time ${3:+-purpose "$3"} -trusted "$2" -untrusted "$1" "$1" >/dev/null 2>&1
}
# These two also look at the CAs of the chain.
has_expired() { openssl verify -trusted "$2" -untrusted "$1" "$1" 2>&1 | grep -q 'has expired'; } # CERTIFICATE CA
has_usage() { is_signed "$1" "$2" "ssl${3%Auth}"; } # CERTIFICATE CA serverAuth|clientAuth

has_name() { # CERTIFICATE HOST
  case $2 in *:*) check=-checkip ;; *[!0-9.]*) check=-checkhost ;; *) check=-checkip ;; esac
  # openssl would take the common name, which gRPC ignores if there are any alternative names.
  if [ $check = -checkhost ] && [ "$(names_in "$1" | cut -d: -f1 | sort -u)" = IP ]; then return 1; fi
  # A final dot only keeps the resolver from trying its search domains, and CAs leave it out.
  for spelling in "${2%.}" "$2"; do
    if openssl x509 -in "$1" -noout "$check" "$spelling" 2>/dev/null | grep -q 'does match'; then return; fi
  done
  return 1
}
has_common_name() { # CERTIFICATE NAME
  openssl x509 -in "$1" -noout -subject -nameopt sep_multiline,sname | grep -qxF "    CN=$2"
}
is_of_whale_ca() { [ "$(openssl x509 -in "$1" -noout -issuer -nameopt RFC2253)" = "issuer=CN=whale CA" ]; }
have_same_key() { [ "$(openssl x509 -in "$1" -noout -pubkey)" = "$(openssl x509 -in "$2" -noout -pubkey)" ]; }
after_first_certificate() { sed '1,/END CERTIFICATE/d' "$1"; }

names_in() { # CERTIFICATE: prints DNS:NAME and IP:ADDRESS
  openssl x509 -in "$1" -noout -ext subjectAltName 2>/dev/null | sed '1d; s/IP Address/IP/g; s/ //g; s/,/\n/g'
}
names_only_in() { names_in "$1" | grep -vxF "$(names_in "$2")" | paste -sd' '; } # CERTIFICATE OTHER

time_of() { date -d "$(openssl x509 -in "$1" -noout "-$2" | cut -d= -f2)" +%s; } # CERTIFICATE FIELD

# It stands before the CA that --take-over replaces. Readers of PEM skip such text.
old_ca_heading() { echo "# The old CA, until --drop-old-ca"; }
has_old_ca() { grep -qxF "$(old_ca_heading)" "$1"; }

# Whether OTHER is a renewal of FILE, or has dropped its old CA. Any other difference in the
# CAs after the first is a step in a change of the CA instead.
is_superseded() { # FILE OTHER
  [ -e "$2" ] || return 1
  if has_old_ca "$1" && ! has_old_ca "$2" && have_same_key "$1" "$2"; then return; fi
  ! cmp -s "$1" "$2" &&
    [ "$(time_of "$1" startdate)" -lt "$(time_of "$2" startdate)" ] &&
    [ "$(time_of "$1" enddate)" -lt "$(time_of "$2" enddate)" ] && have_same_key "$1" "$2" &&
    [ "$(after_first_certificate "$1")" = "$(after_first_certificate "$2")" ]
}
