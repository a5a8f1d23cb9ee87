package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/node/client"
	"warren/node/fault"
)

// componentJSON is what the register says of a device.
type componentJSON struct {
	ID     string `json:"id"`
	Holder string `json:"holder"`
	// WarrantyEnds is a day, such as `2027-01-26`, or empty.
	WarrantyEnds string   `json:"warranty_ends"`
	Contracts    []string `json:"contracts"`
	NeededBy     []string `json:"needed_by"`
	// Note says why the other keys are unknown, old or incomplete.
	Note string `json:"note"`
}

// componentOf is nil where the caller may not read the register, or that has nothing to say.
func componentOf(ctx context.Context, c *client.Local, d description) *componentJSON {
	record := d.GetHit().GetRecord()
	if d.GetIsSource() || record.GetRevoked() {
		return nil
	}
	if d.agentless() && d.GetLinked().GetCustomer() == record.GetCustomer() { // a virtual machine is its member's component
		record = cmp.Or(d.GetLinked(), record)
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	var r *registerv1.GetRowResponse
	found, err := c.Register.List(ctx, &registerv1.ListRowsRequest{Table: book.Components, Where: map[string]string{"device": record.GetId()}})
	if rows := found.GetRows(); len(rows) > 0 {
		r, err = c.Register.Get(ctx, &registerv1.GetRowRequest{Name: &registerv1.RowName{Row: rows[0].GetId()}})
	}
	out := &componentJSON{Contracts: []string{}, NeededBy: []string{}}
	if err != nil && (fault.KindOf(err) == fault.Unavailable || ctx.Err() != nil) {
		out.Note = "unknown: " + fault.Of(err).Message
		return out
	}
	row := r.GetRow()
	hasNothingToShow := row.GetAutomatic() && r.GetTotalBacklinks() == 0 && r.GetFreshness().GetStale() == ""
	if row.GetFacts().GetDevice() != record.GetId() || hasNothingToShow {
		return nil
	}
	_, holder := linked(row, "holder")
	_, contracts := linked(row, "contract")
	out.ID = row.GetId()
	out.Holder = strings.Join(holder, "")
	out.WarrantyEnds = row.GetFields()["warranty_ends"]
	out.Contracts = nonNil(contracts)
	for _, l := range r.GetBacklinks() {
		if l.GetKey() == "needs" {
			out.NeededBy = append(out.NeededBy, l.GetRow().GetName())
		}
	}
	switch f := r.GetFreshness(); {
	case f.GetStale() != "":
		out.Note = fmt.Sprintf("as of %s: %s", cmp.Or(clock(millis(f.GetConfirmed())), "an unknown time"), f.GetStale())
	case int(r.GetTotalBacklinks()) > len(r.GetBacklinks()):
		out.Note = "more may need it; try: warren register show components " + row.GetId() + " --impact"
	}
	return out
}

func (c *componentJSON) lines() [][2]string {
	if c == nil {
		return nil
	}
	warranty := ""
	if c.WarrantyEnds >= time.Now().Format(time.DateOnly) {
		warranty = "until " + c.WarrantyEnds
	} else if c.WarrantyEnds != "" {
		warranty = "ended on " + c.WarrantyEnds
	}
	return [][2]string{
		{"holder", c.Holder},
		{"warranty", warranty},
		{"contract", strings.Join(c.Contracts, ", ")},
		{"needed by", strings.Join(c.NeededBy, ", ")},
		{"register", c.Note},
	}
}
