#!/usr/bin/env bash
# Tests the alert rules with promtool. Every rule needs a case in which it fires, and
# one in which it is silent. Exits with 77 without promtool.
#
#   deploy/prometheus/test_alerts.sh
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
if ! command -v promtool >/dev/null; then
  echo "skipped: needs promtool, which deploy/install_packages.sh --tests installs"
  exit 77
fi
promtool check rules --lint-fatal alerts.yaml
promtool test rules ./*_test.yaml
/usr/bin/python3 - <<'PYTHON'
import sys
from pathlib import Path

import yaml

with open("alerts.yaml") as rules:
    wanted = {(rule["alert"], fires) for group in yaml.safe_load(rules)["groups"]
              for rule in group["rules"] if "alert" in rule for fires in (True, False)}
    tested = {(case["alertname"], bool(case.get("exp_alerts")))
              for path in Path().glob("*_test.yaml")
              for test in yaml.safe_load(path.read_text())["tests"] for case in test["alert_rule_test"]}
for name, fires in sorted(wanted - tested):
    print(f"no test sees {name}", "fire" if fires else "stay silent", file=sys.stderr)
sys.exit(bool(wanted - tested))
PYTHON
