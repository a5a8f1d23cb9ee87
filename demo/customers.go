package demo

import (
	"context"
	"fmt"
)

// JuniorNode is the machine of a technician who works for the first customer only.
const JuniorNode = "junior"

// addCustomers gives the devices to two customers in turn, each of which has a "Main Office".
func (d *Demo) addCustomers(ctx context.Context, admin, junior *process) error {
	d.cfg.Say("Adding the customers acme and globex ...")
	link, err := invite(ctx, admin, "--role", "technician")
	if err == nil {
		err = join(ctx, admin, junior, link)
	}
	if err != nil {
		return err
	}
	codes := []string{"acme", "globex"}
	commands := [][]string{
		{"customers", "add", codes[0], "--name", "Acme Ltd"},
		{"customers", "add", codes[1], "--name", "Globex GmbH", "--language", "de"},
		{"technicians", "grant", JuniorNode, "--on", "customer:" + codes[0]},
	}
	for i := range d.cfg.Devices {
		commands = append(commands, []string{"device", "set", fmt.Sprintf("kiosk-%d", i+1), "--customer", codes[i%2], "--site", "Main Office"})
	}
	for _, command := range commands {
		if err := admin.verb(ctx, nil, append(command, "--yes")...); err != nil {
			return err
		}
	}
	return junior.start(ctx)
}
