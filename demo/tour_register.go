package demo

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// dateIn returns the date that lies some months and days from today.
func dateIn(months, days int) string {
	return time.Now().AddDate(0, months, days).Format(time.DateOnly)
}

// setRows writes rows of a customer's register. A row is the arguments of warren register set,
// separated by "|". The customer "-" is the provider.
func (t *tour) setRows(customer string, rows ...string) step {
	var steps []step
	for _, row := range rows {
		args := strings.Split(row+"|note=Invented for the demo.", "|")
		steps = append(steps, t.founder.command(slices.Concat([]string{"register", "set", "--customer", customer}, args)...))
	}
	return inOrder(steps...)
}

// addContracts gives each customer a contract. Notice for the bakery's is due in about 19 days.
func (t *tour) addContracts() step {
	return together(
		t.setRows(dental,
			"vendors|name=Brightdent Software|phone=020 7946 0815|engage=Call, and name the licence number BD-2291.",
			"contracts|name=Practice software|kind=licence|vendor=Brightdent Software|cost=EUR 2340|billed=yearly|expires="+dateIn(0, 75),
			"contracts|name=Slotbook|kind=licence|category=Online booking|seats=3|cost=EUR 540|billed=yearly|expires="+dateIn(7, 0),
			"contracts|name=Recall Planner|kind=licence|category=Online booking|seats=2|cost=EUR 390|billed=yearly|expires="+dateIn(10, 0)),
		t.setRows(bakery,
			"vendors|name=Citylink Fibre|phone=020 7946 0500|engage=Call, and name the line CL-88104.",
			"contracts|name=Fibre line|vendor=Citylink Fibre|start="+dateIn(-21, 20)+"|term_months=24|renews_months=12|notice=3 months|cost=EUR 89|billed=monthly"),
	)
}

// addWarranties completes the rows that the register has of the dental practice's devices.
func (t *tour) addWarranties() step {
	return t.setRows(dental,
		"components|dental-server|location=Server cupboard|update_within=3 days"+remoteReady+"|bought="+dateIn(-34, 0)+"|cost=EUR 3900|warranty_ends="+dateIn(2, 0),
		"components|"+tourSwitch+"|location=Server cupboard|bought="+dateIn(-20, 0)+"|cost=EUR 420|warranty_ends="+dateIn(40, 0),
		"components|"+tourPrinter+"|location=Reception|bought="+dateIn(-15, 0)+"|cost=EUR 640|warranty_ends="+dateIn(9, 0))
}

// remoteReady has the answers of a component that can be run from afar.
const remoteReady = "|manageable=yes|automatable=yes|reachable=yes|compatible=yes"

// addPeople names whom to call and who holds the keys at each site, and lends a laptop.
func (t *tour) addPeople() step {
	return together(
		inOrder(
			t.setRows(dental,
				"people|name=Maya Okafor|email=maya@harbour.example|phone=020 7946 0142|role=Dentist|emergency=yes",
				"people|name=Tom Reyes|email=tom@harbour.example|phone=020 7946 0143|role=Accountant|remote_days=3",
				"rules|name=Accountant|laptop=yes",
				"components|name=lt-007|kind=laptop|tag=000007|state=in stock"+remoteReady,
				"runbooks|name=Getting into the practice|site=Quay Street|key_holders=Maya Okafor|access=The server cupboard is behind the reception."),
			t.founder.command("loans", "request", "tom@harbour.example"),
		),
		t.setRows(bakery,
			"people|name=Jonas Lindner|email=jonas@lindner.example|phone=020 7946 0377|role=Owner|emergency=yes",
			"runbooks|name=Getting into the bakery|site=Market Square|key_holders=Jonas Lindner|access=Ring at the back door from 04:00."),
		t.setRows("-",
			"people|name=Anna Weiss|email=anna@northlight.example|phone=020 7946 0001|role=Technician|emergency=yes",
			"runbooks|name=Getting into the data centre|site=Data Centre|key_holders=Anna Weiss|access=Bring a photo ID, and ask for rack 12."),
	)
}

// addOperations says what each firm cannot do without. It needs the rows of the devices.
func (t *tour) addOperations() step {
	return together(
		t.setRows(dental,
			"components|name=Patient records|kind=network application|contract=Practice software|needs=dental-server"+remoteReady,
			"components|name=Treating patients|kind=operation|critical=yes|needs=Patient records"),
		t.setRows(bakery,
			"components|name=Internet access|kind=service|contract=Fibre line|update_within=7 days|manageable=no|automatable=no|reachable=yes|compatible=yes",
			"components|name=Taking card payments|kind=operation|critical=yes|needs=Internet access"),
		t.setRows("-", "components|hq-1|update_within=3 days"),
	)
}

// addSecrets seals a password for everyday use, and one that takes two people.
func (t *tour) addSecrets(ctx context.Context) error {
	file := filepath.Join(t.cfg.Dir, "generated-password")
	if err := os.WriteFile(file, []byte(rand.Text()), 0o600); err != nil {
		return err
	}

	add := []string{"secrets", "add", "--secret-file", file, "--reader", tourTechnician + ",owner"}
	return inOrder(
		t.founder.command(append(slices.Clone(add), "practice-router", "--customer", dental, "--note", "user admin; invented for the demo")...),
		t.founder.command(append(slices.Clone(add), "domain-registrar", "--needs", "2", "--note", "invented for the demo")...),
	)(ctx)
}
