package offboard

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	customerv1 "warren/api/warren/customer/v1"
	"warren/node/fault"
)

// item is one thing that is ended or kept, as people see it.
type item = customerv1.OffboardingItem

// plan lists what has to be ended, and how to end it. Making a plan changes nothing.
type plan struct {
	// items will be ended. kept are not, and the Note or Error of each says why.
	items, kept []*item
	// ends are called in their order. One of them may end several items.
	ends []func(context.Context) error
}

// add lists an item that will be ended. end is nil if another function in ends covers the item.
func (p *plan) add(it *item, end func(context.Context) error) {
	p.items = append(p.items, it)
	if end != nil {
		p.ends = append(p.ends, end)
	}
}

// keep lists an item that will not be ended.
func (p *plan) keep(it *item) { p.kept = append(p.kept, it) }

// addUnlessShared adds an item whose targets are all the customer's, and keeps an item that has other
// targets too. It ignores an item that has no target of the customer.
func (p *plan) addUnlessShared(targets targetCount, it *item, end func(context.Context) error) {
	if targets.owned == 0 {
		return
	}
	if targets.owned == targets.total {
		p.add(it, end)
		return
	}
	it.Note = "shared"
	p.keep(it)
}

// digest identifies the items that will be ended, in any order.
func (p *plan) digest() string {
	var lines []string
	for _, it := range p.items {
		lines = append(lines, fmt.Sprintf("%s %q %q", it.GetKind(), it.GetName(), it.GetId()))
	}
	slices.Sort(lines)
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(lines, "\n"))))
}

// checkShown refuses a plan that differs from the preview that a person has seen. shown is the digest
// of that preview, or empty to accept any plan.
func (p *plan) checkShown(shown string) error {
	if shown != "" && shown != p.digest() {
		return fault.New(fault.Conflict, "something has come or gone since the preview, so nothing was ended").Try("again")
	}
	return nil
}

// targetCount counts the targets of a job or a silence, and how many of them the customer owns.
type targetCount struct{ owned, total int }

func (t *targetCount) add(targets []string, isOwned func(string) bool) {
	for _, target := range targets {
		t.total++
		if isOwned(target) {
			t.owned++
		}
	}
}
