#!/bin/sh
# Sets up a customer's standard monitoring, patching and backups. Run it as an admin, as often
# as you like: it changes only what it names, and only where that differs. It expects a mail
# server (warren alerts notify smtp) and a store for backups (warren snapshots stores add).
#
#   sh set-up-customer.sh acme 'Acme Ltd' it@acme.example nas
set -eu
code=${1:?the code of the customer is missing}
name=${2:?the name of the customer is missing}
mail=${3:?the address that gets their alerts is missing}
store=${4:?the store for their backups is missing}

# All their machines, also those that join later.
machines=customer:$code

warren customers add "$code" --name "$name" --replace --keep-rest --yes
warren alerts notify add mail "$code-it" "$mail" --customer "$code" --severity critical --replace --keep-rest

# The check prints the number of failed systemd units, which becomes a metric.
warren job create "$machines" --continuous --name failed-units --check 15m --user root --replace --yes \
	-- sh -c 'systemctl --failed --no-legend | wc -l'

warren patches apply "$machines" --continuous --name security-updates --security \
	--every '0 2 * * sun' --window 'sun 02:00-06:00' --canary 1 --replace --yes

warren snapshots plans add "$code-files" "$machines" --store "$store" --path /etc --path /home --path /srv \
	--every '0 1 * * *' --keep daily=14,monthly=12 --replace --keep-rest
