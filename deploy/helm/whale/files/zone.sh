# shellcheck shell=bash
# Writes the zone of this pod's node into the server's configuration file.
zone=$(api GET "/api/v1/nodes/$WHALE_MACHINE" | jq -r '.metadata.labels[env.LABEL] // empty')
zone=${zone:-$WHALE_MACHINE}
[[ ${#zone} -le 64 ]] || zone=${zone:0:50}-$(md5sum <<<"$zone" | cut -c1-12)
echo "zone = \"$zone\"" | tee zone.toml
