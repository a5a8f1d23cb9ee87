package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	"warren/node/client"
	"warren/node/fault"
)

type customerJSON struct {
	Code string `json:"code"`
	Name string `json:"name"`
	// Machines includes devices without an agent.
	Machines uint32 `json:"machines"`
	Online   uint32 `json:"online"`
	// Unknown counts the machines of which this one cannot tell whether they are online.
	Unknown uint32 `json:"unknown"`
	// Alerts counts the alerts that fire, and is null where no controller answered.
	Alerts *uint32 `json:"alerts"`
}

func customerOf(c *customerv1.Customer) customerJSON {
	return customerJSON{c.GetCode(), c.GetProfile().GetName(), c.GetMachines(), c.GetOnline(), c.GetUnknown(), c.Alerts}
}

func (c customerJSON) row() []string {
	online := fmt.Sprint(c.Online)
	alerts := "unknown"
	if c.Unknown > 0 {
		online += fmt.Sprintf(" (%d unknown)", c.Unknown)
	}
	if c.Alerts != nil {
		alerts = fmt.Sprint(*c.Alerts)
	}
	return []string{c.Code, c.Name, fmt.Sprint(c.Machines), online, alerts}
}

func newCustomers(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "customers",
		Short: "List your customers, and how they are doing",
		Long: `List the customers that you may see, with their machines and the alerts that fire.
A customer is a boundary: nobody sees or reaches one without a grant on it.`,
		Example: "  warren customers\n  warren customers add acme --name 'Acme Ltd'",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Customers.List(ctx, &customerv1.ListCustomersRequest{})
			if err != nil {
				return err
			}
			a.sayEach(r.GetNotes())
			all := mapped(r.GetCustomers(), customerOf)
			switch {
			case a.json:
				// JSON of customers.
				return a.printJSON(nonNil(all))
			case len(all) == 0:
				a.say("There are no customers that you may see. An admin adds one with: %s customers add CODE --name NAME", a.self())
				return nil
			case !r.GetBoundaries():
				a.say("These are only labels so far, and hide nothing. To make them boundaries: %s customers add %s", a.self(), all[0].Code)
			}
			return a.table([]string{"CODE", "NAME", "MACHINES", "ONLINE", "ALERTS"}, mapped(all, customerJSON.row))
		}),
	}
	cmd.AddCommand(newCustomersAdd(a), newCustomersShow(a), newCustomersSet(a), newCustomersOffboard(a))
	return cmd
}

// completeCustomer completes the first argument, or the value of a flag, with a customer's code.
func (a *app) completeCustomer(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	return askBriefly(cmd.Context(), a, func(ctx context.Context, c *client.Local) []string {
		r, _ := c.Customers.List(ctx, &customerv1.ListCustomersRequest{})
		return mapped(r.GetCustomers(), (*customerv1.Customer).GetCode)
	}), cobra.ShellCompDirectiveNoFileComp
}

type agreementJSON struct {
	Language string `json:"language"`
	Timezone string `json:"timezone"`
	// Availability is in percent.
	Availability float64 `json:"availability_target"`
	Contact      string  `json:"contact"`
	// AnswerHours and `critical_answer_hours` are the deadlines of tickets outside a crisis.
	AnswerHours         uint64 `json:"answer_hours"`
	CriticalAnswerHours uint64 `json:"critical_answer_hours"`
}

// usualTarget is the availability that reports go by where none was agreed, in percent.
const usualTarget = 99.5

func agreementOf(p *customerv1.Profile) agreementJSON {
	return agreementJSON{
		Language: cmp.Or(p.GetLanguage(), "en"), Timezone: p.GetTimezone(), Availability: cmp.Or(p.GetAvailabilityTarget(), usualTarget), Contact: p.GetContact(),
		AnswerHours:         client.AnswerHours(p, false),
		CriticalAnswerHours: client.AnswerHours(p, true),
	}
}

func newCustomersShow(a *app) *cobra.Command {
	return &cobra.Command{
		Use:               "show CODE",
		Short:             "Show one customer, with their sites and who works there",
		Example:           "  warren customers show acme",
		Args:              exactArgs("CODE"),
		ValidArgsFunction: a.completeCustomer,
		RunE:              a.asking(a.showCustomer),
	}
}

func (a *app) showCustomer(ctx context.Context, c *client.Local, args []string) error {
	r, err := c.Customers.Get(ctx, &customerv1.GetCustomerRequest{Customer: validText(args[0])})
	if err != nil {
		return err
	}
	a.sayEach(r.GetNotes())
	one := customerOf(r.GetCustomer())
	profile := agreementOf(r.GetCustomer().GetProfile())
	if a.json {
		// JSON of customers show, customers set.
		return a.printJSON(struct {
			customerJSON
			agreementJSON
			Sites       []string `json:"sites"`
			Technicians []string `json:"technicians"`
		}{one, profile, nonNil(r.GetSites()), nonNil(r.GetTechnicians())})
	}
	row := one.row()
	sites := mapped(r.GetSites(), func(s string) string { return strings.TrimPrefix(s, one.Code+"/") })
	return writeLines(a.out, layOut([][]string{
		{"code", one.Code},
		{"name", one.Name},
		{"contact", dash(profile.Contact)},
		{"machines", row[2]},
		{"online", row[3]},
		{"alerts", row[4]},
		{"sites", dash(strings.Join(sites, ", "))},
		{"technicians", dash(strings.Join(r.GetTechnicians(), ", "))},
		{"language", profile.Language},
		{"time zone", dash(profile.Timezone)},
		{"availability target", fmt.Sprintf("%v %%", profile.Availability)},
		{"tickets", fmt.Sprintf("answered within %s, critical ones within %s", count(profile.AnswerHours, "hour"), count(profile.CriticalAnswerHours, "hour"))},
	}, columns(a.out)))
}

func (a *app) profileFlags(cmd *cobra.Command) *customerv1.Profile {
	p, f := &customerv1.Profile{}, cmd.Flags()
	f.StringVar(&p.Name, "name", "", "the customer's full name, as reports show it")
	f.StringVar(&p.Contact, "contact", "", "whom to call there")
	f.StringVar(&p.Language, "language", "", "language of reports: en or de")
	f.StringVar(&p.Timezone, "timezone", "", "time zone of reports, such as Europe/Berlin")
	f.Float64Var(&p.AvailabilityTarget, "availability", 0, "availability that you have promised, in percent (default 99.5)")
	f.Uint32Var(&p.AnswerHours, "answer-hours", 0, "answer a ticket within so many `hours`; 0 is the default of 24")
	f.Uint32Var(&p.CriticalAnswerHours, "critical-answer-hours", 0, "answer a critical ticket within so many `hours`; 0 is the default of 4")
	a.completeFlag(cmd, "language", oneOf("en", "de"))
	return p
}

func newCustomersSet(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:               "set CODE",
		Short:             "Change a customer's name, contact, reports or deadlines",
		Example:           "  warren customers set acme --language de --availability 99.9\n  warren customers set acme --answer-hours 8 --critical-answer-hours 2",
		Args:              exactArgs("CODE"),
		ValidArgsFunction: a.completeCustomer,
	}
	p := a.profileFlags(cmd)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		given := func(flag, value string) *string {
			if !cmd.Flags().Changed(flag) {
				return nil
			}
			return new(validText(value))
		}
		req := &customerv1.SetCustomerRequest{
			Customer: validText(args[0]), Name: given("name", p.GetName()), Contact: given("contact", p.GetContact()),
			Language: given("language", p.GetLanguage()), Timezone: given("timezone", p.GetTimezone()),
		}
		if cmd.Flags().Changed("availability") {
			req.AvailabilityTarget = &p.AvailabilityTarget
		}
		if cmd.Flags().Changed("answer-hours") {
			req.AnswerHours = &p.AnswerHours
		}
		if cmd.Flags().Changed("critical-answer-hours") {
			req.CriticalAnswerHours = &p.CriticalAnswerHours
		}
		if proto.Equal(req, &customerv1.SetCustomerRequest{Customer: req.GetCustomer()}) {
			return fault.New(fault.Invalid, "there is nothing to change").Try("warren customers set --help")
		}
		if _, err := c.Customers.Set(ctx, req); err != nil {
			return err
		}
		return a.showCustomer(ctx, c, args)
	})
	return cmd
}
