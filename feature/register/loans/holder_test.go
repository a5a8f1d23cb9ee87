package loans

import (
	"testing"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/node/fault"
)

func TestALaptopWithAHolderIsTheirsInEveryState(t *testing.T) {
	f := newFirm(t)
	for _, state := range []string{"", componentInStock, componentInUse, componentToWipe, "in repair", "ordered", componentReserved, "retired", stateLost} {
		holder := f.person("", "holder "+state)
		f.AddRow(book.Components, "", "name", "lt "+state, "kind", "laptop", "state", state, "holder", holder.ID.String())
	}
	f.AddRow(book.Components, "", "kind", "laptop", "state", componentInStock, "holder", book.NewRow(book.People, "").ID.String())
	f.person("", "Cara")

	r := f.whatIf(&registerv1.WhatIfRequest{})
	equal(t, []uint32{r.GetEquipped(), r.GetReserved(), r.GetLacking(), r.GetStock()}, []uint32{5, 2, 3, 0})
	stock, err := f.Stock(f.Ctx, nil)
	equal(t, []any{err, stock.GetTotal(), stock.GetHeld()}, []any{nil, uint32(0), uint32(2)})

	f.steps("Cara", "request")
	_, err = f.try("approve", "Cara")
	refused(t, err, fault.Conflict, "no laptop is in stock")
	_, err = f.Step(f.Ctx, &registerv1.LoanStepRequest{Step: "approve", Name: "Cara", Component: "lt in stock"})
	refused(t, err, fault.Conflict, `"holder in stock" holds it`)
}

func TestNoLaterStepTakesALaptopFromAnotherHolder(t *testing.T) {
	f := newFirm(t)
	anna := f.person("", "Anna").ID.String()
	f.person("", "Cara")
	laptop := f.laptop("", "lt-1")
	f.steps("Cara", "request", "approve")
	f.Write(f.Book().Row(laptop.ID).Set(map[string]string{"holder": anna, "state": componentInUse}))

	_, err := f.try("ship", "Cara")
	refused(t, err, fault.Conflict, `"Anna" holds it`)
	f.steps("Cara", "decline")
	equal(t, []string{f.now(laptop, "holder"), f.now(laptop, "state"), f.now(laptop, "loan")}, []string{anna, componentInUse, ""})
}
