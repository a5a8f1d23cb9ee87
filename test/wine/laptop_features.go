//go:build linux

package main

// polling polls the controller's port. The LAN has no broker and no hypervisor.
func polling() []use {
	return []use{
		{line: "sources kinds", want: "snmp"},
		{line: "sources add tcp port 127.0.0.1:42000 --poller hq --yes", want: "port"},
		{line: "sources set port --every 30s --yes"},
		{line: "sources", want: "port"},
		{line: "sources show port", want: "30"},
		{line: "sources test port", want: "port", soon: true},
		{line: "sources remove port --yes"},
		{line: "sources profiles add Profil.yml --name own --yes", want: "own"},
		{line: "sources profiles", want: "own"},
		{line: "sources profiles show own", want: "99999"},
		{line: "sources profiles remove own --yes"},
		{line: "discover nowhere", want: "nowhere", code: 4},
		{line: "discover adopt --all --site nowhere", want: "nowhere", code: 4},
		{line: "sensors", want: "sensor"},
		{line: "sensors set door interval=60 --dry-run", want: "door", code: 4},
		{line: "sensors update door --to 1.5.0 --dry-run", want: "door", code: 4},
		{line: "sensors forget door --dry-run", want: "door", code: 4},
		{line: "vms", want: "virtual machine"},
		{line: "vms resize db --cpus 4 --dry-run", want: "db", code: 4},
		{line: "vms tag db env=test --dry-run", want: "db", code: 4},
		{line: "alerts rules add rules.yaml --dry-run", want: "would be in force"},
		{line: "alerts notify add desk help --severity critical --yes", want: "help"},
		{line: "alerts notify remove help --yes", want: "help"},
		{line: "alerts thresholds set DiskFull 91 --yes"},
		{line: "alerts thresholds", want: "91", soon: true},
		{line: "alerts thresholds unset DiskFull --yes"},
	}
}

// register imports a spreadsheet, and uses the commands that build on the register.
func register() []use {
	return []use{
		{line: "register import components Geräte.csv --yes"},
		{line: "register", want: "components"},
		{line: "register list components", want: "Büro-1"},
		{line: "register search SX4410", want: "Büro-1"},
		{line: `register export components "für Jörg.xlsx"`},
		{line: `register import components "für Jörg.xlsx" --dry-run`},
		{line: "register set contracts name=Fibre end=2099-01-01"},
		{line: "register remove contracts Fibre --yes"},
		{line: "register undo contracts Fibre --yes"},
		{line: "register show contracts Fibre", want: "2099"},
		{line: "register history contracts", want: "anna"},
		{line: "due --contracts", want: "Fibre"},
		{line: "register set components name=erp address=http://127.0.0.1:42000"},
		{line: "assess answer erp critical=yes"},
		{line: "assess", want: "critical"},
		{line: "assess questions erp", want: "erp"},
		{line: "assess probe erp --from box", want: "box"},
		{line: "assess accept --all --dry-run"},
		{line: "assess decisions"},
		{line: "register set people name=Zofia email=zofia@example.com"},
		{line: "register set people name=Jörg"},
		{line: "loans stock", want: "Büro-1"},
		{line: "loans rules"},
		{line: "loans what-if --people 2"},
		{line: "loans request Jörg"},
		{line: "loans decline Jörg"},
		{line: "loans request Zofia"},
		{line: "loans approve Zofia --component Büro-1"},
		{line: "loans ship Zofia --no-invite"},
		{line: "loans receive Zofia"},
		{line: "loans", want: "Zofia"},
		{line: "loans lost Büro-1 --dry-run", want: "Büro-1"},
		{line: "loans return Zofia"},
		{line: "loans wiped Büro-1"},
		{line: "register erase people Jörg --yes"},
		{line: `report branding --name "Büro Nord"`},
		{line: "report access --out access.html", want: "access.html"},
		{line: "report hardware --out hardware.html", want: "hardware.html"},
		{line: "report readiness --out readiness.html", want: "readiness.html"},
		{line: "report savings --out savings.html", want: "savings.html"},
	}
}

// backups backs up the files that were copied to box, to a store on hq.
func backups() []use {
	return []use{
		{line: "snapshots stores add nas --on hq --dir $there-store --yes"},
		{line: "snapshots stores set nas --quota 1GB --yes"},
		{line: "snapshots stores", want: "nas"},
		{line: "snapshots plans add files box --path $there --store nas --yes"},
		{line: "snapshots plans set files --exclude *.tmp --yes"},
		{line: "snapshots plans", want: "files"},
		{line: "snapshots take box", want: "backed up", soon: true},
		{line: "snapshots verify box", want: "box"},
		{line: "snapshots", want: "box +files"},
		{line: "snapshots accept box --yes", want: "no backup of box has shrunk", code: 5},
		{line: "snapshots files box $there", want: "Grüße aus Köln"},
		{line: "snapshots restore box $there/Skripte --to box:$there-restored --yes", want: "(?i)restored"},
		{line: "snapshots key Schlüssel.txt", want: "Schlüssel.txt"},
		{line: "continuity drill"},
		{line: "snapshots plans remove files --yes"},
		{line: "snapshots delete box --dry-run", want: "box is still in the mesh", code: 5},
		{line: "snapshots stores remove nas --yes"},
	}
}

// emergencies uses secrets, the continuity plan, a crisis and the help desk.
func emergencies() []use {
	return []use{
		{line: "secrets add router --reader anna --secret-file Kennwort.txt"},
		{line: "secrets open router", want: "(?m)^grün und geheim genug$"},
		{line: "secrets set router --needs 2 --reader anna,owner"},
		{line: "secrets share router --to owner", want: "share:router"},
		{line: "secrets", want: "router"},
		{line: "continuity", want: "router"},
		{line: `continuity print --out "Plan für Jörg.html"`, want: "für Jörg"},
		{line: "secrets remove router --yes"},
		{line: "job create spare -u root --name urgent --when-online --yes -- true"},
		{line: "crisis start --reason Überschwemmung --until 1h --yes"},
		{line: "crisis essential urgent --yes"},
		{line: "crisis hold urgent --yes"},
		{line: "crisis", want: "Überschwemmung"},
		{line: "crisis end --yes"},
		{line: "job cancel urgent --yes"},
		{line: `tickets open "No sound" --device box`, want: `T-\w+`},
		{line: `tickets ask "Drucker für Jörg"`, want: `(?P<ticket>T-\w+)`},
		{line: "tickets", want: "Drucker für Jörg", soon: true},
		{line: "tickets assign $ticket anna"},
		{line: "tickets set $ticket --mail joerg@example.com", want: "joerg@example.com"},
		{line: "tickets note $ticket ordered"},
		{line: "tickets answer $ticket restart"},
		{line: "tickets mine $ticket", want: "restart", soon: true},
		{line: "tickets reply $ticket jams"},
		{line: "tickets close $ticket"},
		{line: "tickets reopen $ticket"},
		{line: "tickets show $ticket", want: "jams", soon: true},
	}
}

// oversight uses the commands for sessions and browsers. The mesh has no ingress and no recording.
func oversight() []use {
	return []use{
		{line: "forward box 8085:127.0.0.1:8080 --keep"},
		{line: "sessions --machine box --json", want: `"id": *"(?P<session>\w+)"`, soon: true},
		{line: "sessions watch $session --machine box", want: "owns no terminal", code: 5},
		{line: "sessions hand-over $session --machine box --to owner", want: "owns no terminal", code: 5},
		{line: "sessions end $session --machine box --yes"},
		{line: "sessions recordings", want: "recording"},
		{line: "sessions export 1a2b3c4d --out session.cast", want: "1a2b3c4d", code: 4},
		{line: "console publish", want: "public name"},
		{line: "console pair phone", want: "public name", code: 5},
		{line: "console passkeys", want: "passkey"},
		{line: "console passkeys remove phone --yes", want: "no passkey", code: 4},
		{line: "assist --no-open", want: "public name", code: 5},
		{line: "assist list"},
		{line: "assist save 1a2b3c4d --holder Zofia", want: "no session", code: 4},
		{line: "audit export", want: "anna"},
		{line: "controllers find 127.0.0.1:42000", want: "A verified controller"},
		{line: "controllers give-up --dry-run", want: "waits for nobody"},
	}
}

// keys protects the technician's key, and tries the recovery key.
func keys() []use {
	return []use{
		{line: "technicians passphrase --secret-file Kennwort.txt"},
		{line: "lock"},
		{line: "unlock --secret-file Kennwort.txt"},
		{line: "technicians passphrase --remove --old-secret-file Kennwort.txt --yes"},
		{line: "technicians recover berta --revoke anna --recovery-key $recovery --dry-run", want: "berta"},
		{line: "technicians replace-recovery-key new.txt --recovery-key $recovery --dry-run", want: "recovery key"},
	}
}

// customers adds a customer, and offboards it.
func customers() []use {
	return []use{
		// A machine that has never been up holds back the first customer.
		{line: "revoke spare --reason unused --yes"},
		{line: `customers add mueller --name "Müller GmbH" --yes`, want: "mueller"},
		{line: "customers set mueller --language de"},
		{line: "customers", want: "Müller GmbH"},
		{line: "customers show mueller", want: "Müller GmbH"},
		{line: "searches save everything true --customer mueller"},
		{line: "searches set everything --shared"},
		{line: `script add Skripte\greet.sh --customer mueller`},
		{line: "script set greet --shared"},
		{line: "customers offboard mueller --out Müller --yes", want: "Müller", soon: true},
	}
}
