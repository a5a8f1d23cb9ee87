//go:build linux

package system

import (
	"slices"
	"strings"
	"time"
)

// fillRegister gives zebra rows in every table, and the provider some that acme's link to. anna
// may write acme's, and the other callers may read none.
func (p *provider) fillRegister() {
	soon := time.Now().AddDate(0, 0, 10).Format(time.DateOnly)
	var ids []string
	for _, line := range []string{
		"-|vendors|name=Zebra Wholesale",
		"-|contracts|name=Zebra Frame|expires=" + soon,
		"zebra|vendors|name=Zebra Telecom|contact=Zebra Jones",
		"zebra|vendors|name=Zebra Former",
		"zebra|contracts|name=Zebra Office|kind=licence|vendor=Zebra Telecom|seats=9|program=zebra-office|cost=EUR 900|billed=yearly|expires=" + soon,
		"zebra|people|name=Zebra Smith|email=smith@zebra.example|role=zebra-sales|department=Zebra Sales|remote_days=5",
		"zebra|components|zebra-srv|holder=Zebra Smith|contract=Zebra Office|critical=yes|warranty_ends=" + soon,
		"zebra|components|name=Zebra Spare|kind=laptop|state=in stock|tag=SAME-1|serial=SAME-SERIAL",
		"zebra|components|name=Zebra Billing|kind=operation|needs=zebra-srv, Zebra Wholesale",
		"zebra|loans|name=Zebra Loan|person=Zebra Smith|component=Zebra Spare|state=received|due=" + soon,
		"zebra|decisions|name=Zebra Decision|action=replace|about=zebra-srv|state=proposed|due=" + soon,
		"zebra|runbooks|name=Zebra Runbook|text=Ask zebra.",
		"zebra|rules|name=zebra-sales|laptop=yes",
		"acme|people|name=Ann Acme|remote_days=3",
		"acme|components|acme-srv|holder=Ann Acme|vendor=Zebra Wholesale|contract=Zebra Frame|critical=yes",
		"acme|components|name=Acme Billing|kind=operation|needs=acme-srv, Zebra Wholesale",
	} {
		words := strings.Split(line, "|")
		row := read[struct{ ID string }](p.hq, slices.Concat([]string{"register", "set"}, words[1:], []string{"--customer", words[0]})...)
		ids = append(ids, row.ID)
	}
	p.hq.must("register", "set", "vendors", "Zebra Telecom", "contact=Zebra Miller", "engage=Call zebra.")
	p.hq.must("register", "set", "runbooks", "Zebra Runbook", "key_holders=Zebra Smith", "access=Zebra door")
	for name, customer := range map[string]string{"zebra-router": "zebra", "zebra-own": "-", "acme-router": "acme"} {
		p.hq.must("secrets", "add", name, "--customer", customer, "--note", name, "--secret-file", p.file("password", "zebra"))
	}
	p.hq.must("register", "remove", "vendors", "Zebra Former", "--yes")
	change := read[[]struct{ ID string }](p.hq, "register", "history", "vendors")[0].ID

	rows := []string{"acme-srv", "Acme Billing", "zebr", "SAME-1", "SAME-SERIAL", change, ids[0], ids[3], ids[5], ids[6], ids[9]}
	for _, field := range []string{"row", "component", "components", "loan", "person"} {
		p.words.byName[field] = append(rows, p.words.any...)
	}
	p.words.byName["table"] = []string{"components", "vendors", "contracts", "people", "loans", "decisions", "runbooks", "rules"}
	p.words.byName["format"] = []string{"text", "csv"}
	p.words.byName["customer"] = append(p.words.byName["customer"], "-")
}

// registerCommands need requests that a sweep cannot make.
func (p *provider) registerCommands() []string {
	assets := p.file("assets.csv", "Name,Asset Tag,Serial,Supplier\nSpare,SAME-1,SAME-SERIAL,Telecom\n")
	all := []string{
		"register", "register search zebr", "register show components acme-srv", "register show components acme-srv --impact",
		"register history components acme-srv", "register undo components acme-srv --dry-run", "register erase components acme-srv --dry-run",
		"register set components acme-srv vendor=zebr", "register import components " + assets + " --dry-run", "device acme-srv",
		"due --within 400d", "assess", "assess questions", "assess decisions", "loans", "loans stock", "loans rules", "loans what-if",
		"report savings", "report access", "report access --format csv --customer acme", "__complete register show components ",
		"secrets", "secrets open acme-router", "secrets --known-to anna", "__complete secrets open ", "continuity", "continuity print --customer acme",
	}
	for _, table := range p.words.byName["table"] {
		all = append(all, "register list "+table, "register history "+table, "register export "+table)
	}
	return all
}
