package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	customerv1 "warren/api/warren/customer/v1"
	"warren/node/client"
)

type carriedLabelJSON struct {
	Label    string   `json:"label"`
	Code     string   `json:"code"`
	Machines uint32   `json:"machines"`
	Sources  uint32   `json:"sources"`
	Sites    []string `json:"sites"`
}

type cutPacketsJSON struct {
	Line      uint32   `json:"line"`
	Grant     string   `json:"grant"`
	Customers []string `json:"customers"`
}

type addedCustomerJSON struct {
	Code string `json:"code"`
	Name string `json:"name"`
	// First means that this is the first customer, which makes customers boundaries.
	First  bool               `json:"first"`
	DryRun bool               `json:"dry_run"`
	Labels []carriedLabelJSON `json:"labels"`
	// Cut lists the grants that no longer let packets pass between customers.
	Cut   []cutPacketsJSON `json:"cut"`
	Notes []string         `json:"notes"`

	// Unchanged means that [`--replace`](automation.md#setup-that-can-be-repeated) had nothing to sign.
	Unchanged bool `json:"unchanged,omitempty"`
}

func newCustomersAdd(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add CODE",
		Short: "Add a customer",
		Long: `Add a customer. The code is short and lasting, and every member can read it; the
name can be changed, and is kept on the controllers.

The first customer makes customers boundaries of access and of data. The command
then shows what becomes of the labels, sites and grants that you have, and asks.`,
		Example:           "  warren customers add acme --name 'Acme Ltd'\n  warren customers add mueller --name 'Müller GmbH' --language de",
		Args:              exactArgs("CODE"),
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	p := a.profileFlags(cmd)
	dry := cmd.Flags().Bool("dry-run", false, "show what would change, change nothing")
	replace := addReplaceFlag(cmd, "if the customer exists, give them this name and these settings")
	keep := addKeepFlag(cmd)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		p.Name, p.Contact = validText(p.GetName()), validText(p.GetContact())
		req := &customerv1.AddCustomerRequest{Code: validText(args[0]), Profile: p, DryRun: true, Replace: *replace, Keep: *keep}
		r, err := c.Customers.Add(ctx, req)
		if err != nil {
			return err
		}
		added := addedOf(r, cmp.Or(strings.TrimSpace(p.GetName()), req.GetCode()), *dry)
		a.printAddition(added)
		if !*dry {
			if len(added.Labels)+len(added.Cut) > 0 {
				if err := a.confirm("Make customers boundaries?"); err != nil {
					return err
				}
			}
			req.DryRun = false
			req.Shown = r.GetShown()
			if _, err := c.Customers.Add(ctx, req); err != nil {
				return err
			}
		}
		switch {
		case a.json:
			// JSON of customers add.
			return a.printJSON(added)
		case added.Unchanged:
			a.say("Nothing changes: the customer %s has these settings.", added.Code)
		case r.GetExisted() && *dry:
			a.say("Would replace the settings of the customer %s.", added.Code)
		case r.GetExisted():
			a.say("Replaced the settings of the customer %s.", added.Code)
		case *dry:
			a.say("Would add the customer %s.", added.Code)
		default:
			a.sayNextSteps(added.Code)
		}
		return nil
	})
	return cmd
}

func addedOf(r *customerv1.AddCustomerResponse, name string, dry bool) addedCustomerJSON {
	return addedCustomerJSON{
		Code: r.GetCode(), Name: name, First: r.GetFirst(), DryRun: dry, Notes: nonNil(r.GetNotes()), Unchanged: r.GetUnchanged(),
		Labels: nonNil(mapped(r.GetLabels(), func(l *customerv1.CarriedLabel) carriedLabelJSON {
			return carriedLabelJSON{l.GetLabel(), l.GetCode(), l.GetMachines(), l.GetSources(), nonNil(l.GetSites())}
		})),
		Cut: nonNil(mapped(r.GetCut(), func(c *customerv1.CutPackets) cutPacketsJSON {
			return cutPacketsJSON{c.GetLine(), c.GetGrant(), c.GetCustomers()}
		})),
	}
}

func (a *app) printAddition(added addedCustomerJSON) {
	if added.First {
		a.say("This is the first customer, which makes customers boundaries.")
	}
	for _, l := range added.Labels {
		things := count(uint64(l.Machines), "machine")
		if l.Sources > 0 {
			things += " and " + count(uint64(l.Sources), "source")
		}
		if len(l.Sites) > 0 {
			things += " at " + strings.Join(l.Sites, ", ")
		}
		a.say("  %s", printable(fmt.Sprintf("The label %q becomes the customer %s: %s.", l.Label, l.Code, things)))
	}
	for _, c := range added.Cut {
		a.say("  The grant in line %d no longer lets packets pass between %s. If it should, add \"across\": true to it afterwards.", c.Line, strings.Join(c.Customers, ", "))
		a.say("    %s", printable(c.Grant))
	}
	for _, note := range added.Notes {
		a.say("  %s", printable(note))
	}
}

func (a *app) sayNextSteps(code string) {
	a.say(`Added the customer %[2]s. The console's page Customers leads through the next steps, which are:
  # get the install lines for their desks at a site, which may be switched off
  %[1]s invite --lasting --customer %[2]s --site 'Main Office' --tag desk
  # and for their servers, which raise an alert when they are down
  %[1]s invite --lasting --customer %[2]s --site 'Main Office' --tag server
  # say who may work there
  %[1]s technicians grant NAME --on customer:%[2]s
  # and who may keep their register
  %[1]s technicians grant NAME --on customer:%[2]s --register write
  # approve their first machine
  %[1]s pending`, a.self(), code)
}
