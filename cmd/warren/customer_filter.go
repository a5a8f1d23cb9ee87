package main

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	customerv1 "warren/api/warren/customer/v1"
	"warren/node/client"
	"warren/node/fault"
)

// customerFilter is the flag --customer of a list.
type customerFilter struct {
	cmd   *cobra.Command
	typed string
}

// addCustomerFilter adds --customer to a command that lists items, such as "alerts".
func (a *app) addCustomerFilter(cmd *cobra.Command, items string) *customerFilter {
	f := &customerFilter{cmd: cmd}
	cmd.Flags().StringVar(&f.typed, "customer", "", "only the "+items+" of the customer with this `CODE` or name")
	_ = cmd.RegisterFlagCompletionFunc("customer", a.completeCustomer) // the flag exists
	return f
}

// customerView is how a list treats customers.
type customerView struct {
	// code identifies the customer to which the list is limited; empty for all.
	code string
	// column lets tables name customers. Until the first customer is added, machines only bear
	// labels, and tables stay as earlier releases printed them unless --customer is given.
	column bool
}

// resolve looks up the chosen customer. The error for a customer that the caller may not see is
// the same as for one that does not exist.
func (f *customerFilter) resolve(ctx context.Context, c *client.Local) (customerView, error) {
	if !f.cmd.Flags().Changed("customer") {
		// The list itself meets any error.
		r, _ := c.Customers.List(ctx, &customerv1.ListCustomersRequest{OnlyBoundaries: true})
		return customerView{column: r.GetBoundaries()}, nil
	}
	if strings.TrimSpace(f.typed) == "" { // as from --customer "$UNSET"
		return customerView{}, fault.New(fault.Invalid, "--customer is empty").Try("a customer's code, or leave the flag out to list all")
	}
	r, err := c.Customers.Get(ctx, &customerv1.GetCustomerRequest{Customer: validText(f.typed)})
	return customerView{code: r.GetCustomer().GetCode(), column: true}, err
}

// belongsTo reports whether a record's label stands for the customer with a code. Every label
// belongs to the empty code.
func belongsTo(code, label string) bool {
	return code == "" || client.CustomerCode(label) == client.CustomerCode(code)
}

// customerCodes returns the sorted codes for which labels stand, each once.
func customerCodes(labels ...string) []string {
	labels = slices.Compact(slices.Sorted(slices.Values(labels)))
	codes := slices.DeleteFunc(mapped(labels, client.CustomerCode), func(code string) bool { return code == "" })
	slices.Sort(codes)
	return slices.Compact(codes)
}

// appendCustomerColumn returns a table, heading first, with a last column for the codes of
// each row's customers. The column comes last, and only where some row has a customer, so
// that the others keep their places for scripts.
func appendCustomerColumn(heading []string, rows, codes [][]string) [][]string {
	if !slices.ContainsFunc(codes, func(ofRow []string) bool { return len(ofRow) > 0 }) {
		return append([][]string{heading}, rows...)
	}
	table := [][]string{append(slices.Clip(heading), "CUSTOMER")}
	for i, row := range rows {
		table = append(table, append(slices.Clip(row), dash(customerCell(codes[i]))))
	}
	return table
}

// customerCell is "acme,globex", or "acme,globex,initech,+2" for five codes. It has no spaces.
func customerCell(codes []string) string {
	const named = 3
	if len(codes) <= named {
		return strings.Join(codes, ",")
	}
	return strings.Join(codes[:named], ",") + ",+" + strconv.Itoa(len(codes)-named)
}

// tableWithCustomers is table with the column of appendCustomerColumn, if the view has it.
func (a *app) tableWithCustomers(view customerView, heading []string, rows, codes [][]string) error {
	table := view.withCustomers(heading, rows, codes)
	return a.table(table[0], table[1:])
}

// withCustomers returns the heading and the rows of tableWithCustomers.
func (v customerView) withCustomers(heading []string, rows, codes [][]string) [][]string {
	if !v.column {
		return append([][]string{heading}, rows...)
	}
	return appendCustomerColumn(heading, rows, codes)
}
