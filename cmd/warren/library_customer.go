package main

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
	"warren/node/fault"
)

// everyCustomer stands for the customer of a script or search that all technicians see.
const everyCustomer = "*"

// customerFlags adds --customer and --shared to a command that saves a script or a search. The
// function gives what they ask for, and nil if neither was given.
func (a *app) customerFlags(cmd *cobra.Command) func() (*string, error) {
	code := cmd.Flags().String("customer", "", `only for this customer and those who see it; "" for admins and the author alone`)
	shared := cmd.Flags().Bool("shared", false, "for all technicians, whichever customers they see")
	_ = cmd.RegisterFlagCompletionFunc("customer", a.completeCustomer) // the flag exists
	return func() (*string, error) {
		switch given := cmd.Flags().Changed("customer"); {
		case given && *shared:
			return nil, fault.New(fault.Invalid, "--customer and --shared cannot be combined").Try("one of them")
		case given:
			return code, nil
		case *shared:
			return new(everyCustomer), nil
		}
		return nil, nil
	}
}

// requiredCustomer is for a command that changes nothing else.
func requiredCustomer(asked func() (*string, error)) (*string, error) {
	code, err := asked()
	if code == nil && err == nil {
		err = fault.New(fault.Invalid, "there is nothing to change").Try("--customer CODE, or --shared")
	}
	return code, err
}

// withCustomers adds a column before the last to a table with its header, if any row has a customer.
func withCustomers(rows [][]string, codes []string) [][]string {
	if !slices.ContainsFunc(codes, func(code string) bool { return code != "" }) {
		return rows
	}
	for i, code := range append([]string{"CUSTOMER"}, codes...) {
		if code == everyCustomer {
			code = "(shared)"
		}
		rows[i] = slices.Insert(rows[i], len(rows[i])-1, dash(code))
	}
	return rows
}

func newScriptSet(a *app) *cobra.Command {
	req := &jobv1.PutScriptRequest{}
	cmd := &cobra.Command{
		Use:   "set NAME --customer CODE | --shared",
		Short: "Give a script to a customer, or share it",
		Long: `Sign a script again for one customer, or for all technicians. A customer's script
runs only on that customer's machines.`,
		Example:           "  warren script set tidy --shared\n  warren script set map-drives --customer acme",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completing(scriptNames),
	}
	customer := a.customerFlags(cmd)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
		if req.Customer, err = requiredCustomer(customer); err != nil {
			return err
		}
		s, err := c.Scripts.Get(ctx, &jobv1.ScriptRequest{Name: args[0]})
		if err != nil {
			return err
		}
		req.Name = s.GetName()
		req.Text = []byte(s.GetText())
		req.IfVersion = &s.Version
		return a.putScript(ctx, c, req)
	})
	cmd.Flags().BoolVar(&req.TakeOver, "take-over", false, takeOverUsage)
	return cmd
}
