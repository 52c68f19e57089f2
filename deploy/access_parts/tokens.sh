# shellcheck shell=sh
# The tokens and the applications of make_access.sh, in the current directory. An
# application is a subdirectory with a file `token`.

applications() { for each in */token; do [ ! -e "$each" ] || echo "${each%/*}"; done; }
was_revoked() { grep -qsF "|revoke|$1|" tokens.changes; }
update_tokens() { replay tokens.changes tokens change_token >/dev/null; }

write_first_tokens() {
  for each in read-only read-write server admin; do
    openssl rand -hex 24 >"$each.token"
    echo "$each $(cat "$each.token")" >>tokens
  done
}

add_token() { # NAME ROLE FILE
  openssl rand -hex 24 >"$3"
  record tokens.changes "add|$1|$(cat "$3")|$2"
  update_tokens
}

add_service_tokens() {
  for service in gateway backup; do
    [ -e "$service.token" ] || add_token "the ${service}s" read-only "$service.token"
  done
}

# Directories from before 0.15.1 have only the tokens of these two.
add_first_applications() {
  for pair in application:read-write operator:admin; do
    name=${pair%:*}
    if [ -e "$name/token" ] || was_revoked "$name"; then continue; fi
    mkdir -p "$name"
    cp "${pair#*:}.token" "$name/token"
    sign_for_client "$name"
  done
}

add_application() { # NAME ROLE
  if [ -e "$1/token" ]; then
    [ "$(role_of tokens "$(cat "$1/token")")" = "$2" ] ||
      fail "$1 exists, but not with the role $2: revoke it first, or choose another name"
    return
  fi
  new_directory "$1"
  add_token "$1" "$2" "$1/token"
  sign_for_client "$1"
}

revoke_application() { # NAME
  if [ ! -e "$1/token" ]; then
    was_revoked "$1" || fail "there is no application $1, only: $(applications | xargs)"
    return
  fi
  record tokens.changes "revoke|$1|$(tr -d ' \t\r\n' <"$1/token")"
  update_tokens
  listed_tokens tokens | grep -q '^admin ' ||
    fail "$1 has the last admin token: first run --add-application NAME --role admin"
  rm -r "$1"
}

# The host's list counts, with its edits. Changes that it has not got yet are added.
take_tokens() { # [[USER@]HOST:]DIRECTORY
  mkdir .taken
  case $1 in
    /*) cp "$1"/*token* "$1/cert.pem" .taken ;;
    *) scp -q "$1/*token*" "$1/cert.pem" .taken ;;
  esac || fail "cannot copy from $1: give a running host's files, as in root@host1:/etc/whale"
  [ -s .taken/tokens ] || fail "$1 has no list of tokens: name a host with a coordinator"
  openssl verify -no_check_time -trusted ca.pem -untrusted .taken/cert.pem .taken/cert.pem \
    >/dev/null 2>&1 || fail "$1 has a certificate of another CA: name a host of this cluster"
  : >tokens.done
  for file in tokens tokens.done server.token gateway.token backup.token; do
    [ ! -e ".taken/$file" ] || cat ".taken/$file" >"$file"
  done
  rm -r .taken
  update_tokens
  date +%s >tokens.taken
  for name in $(applications); do
    [ -n "$(role_of tokens "$(cat "$name/token")")" ] ||
      say "warning: $1 does not accept $name/token"
  done
}
