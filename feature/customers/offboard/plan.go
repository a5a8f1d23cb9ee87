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

// item describes to the user one thing that is ended or kept.
type item = customerv1.OffboardingItem

// plan lists the items to end, and the functions that end them. To end an item means to delete,
// cancel, revoke or transfer it. Making a plan changes nothing.
type plan struct {
	// items will be ended. The items in kept will not, and the Note or Error of each says why.
	items, kept []*item
	// actions end the items, and are called in order. One action may end several items.
	actions []func(context.Context) error
}

// addItem lists an item that will be ended. action is nil if another of the plan's actions ends the
// item.
func (p *plan) addItem(it *item, action func(context.Context) error) {
	p.items = append(p.items, it)
	if action != nil {
		p.actions = append(p.actions, action)
	}
}

// keepItem lists an item that will not be ended.
func (p *plan) keepItem(it *item) { p.kept = append(p.kept, it) }

// addUnlessShared lists an item to be ended if all its targets are the customer's. It lists the
// item as kept if only some are, and ignores it if none is.
func (p *plan) addUnlessShared(targets targetCount, it *item, action func(context.Context) error) {
	if targets.owned == 0 {
		return
	}
	if targets.owned == targets.total {
		p.addItem(it, action)
		return
	}
	it.Note = "shared"
	p.keepItem(it)
}

// digest returns a hash of the items that will be ended. It does not depend on their order.
func (p *plan) digest() string {
	var lines []string
	for _, it := range p.items {
		lines = append(lines, fmt.Sprintf("%s %q %q", it.GetKind(), it.GetName(), it.GetId()))
	}
	slices.Sort(lines)
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(lines, "\n"))))
}

// checkShown refuses a plan that differs from the preview that the user has seen. shown is the
// digest of that preview, or empty to accept any plan.
func (p *plan) checkShown(shown string) error {
	if shown != "" && shown != p.digest() {
		return fault.New(fault.Conflict, "something has come or gone since the preview, so nothing was ended").Try("again").Says(fault.ChangedSinceShown)
	}
	return nil
}

// targetCount counts the targets of a job or a silence, and how many of them the customer owns.
type targetCount struct{ owned, total int }

func (t *targetCount) countTargets(targets []string, isOwned func(string) bool) {
	for _, target := range targets {
		t.total++
		if isOwned(target) {
			t.owned++
		}
	}
}
