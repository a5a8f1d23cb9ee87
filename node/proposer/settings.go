package proposer

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/receivers"
	"warren/internal/outline"
	"warren/mesh/identity"
)

// describeSettings says for the audit log which thresholds or receivers a document changes. It
// returns nothing for other documents, and while the mesh's format is too old.
//
// The leader does this, as it stamps the time. The author could misstate the change, and controllers
// of different versions might not read a YAML file alike.
func (c *Cluster) describeSettings(doc *warrenv1.SignedDocument) []*warrenv1.SettingChange {
	var header warrenv1.DocumentHeader
	if identity.Decode(doc.GetHeader(), identity.TypeDocument, &header) != nil {
		return nil
	}
	isThresholds := header.GetKind() == document.Thresholds || header.GetKind() == document.CustomerThresholds
	isReceivers := header.GetKind() == fleet.ReceiversDocument || header.GetKind() == document.CustomerReceivers
	log := c.Store.State().Log()
	if !isThresholds && !isReceivers || log == nil {
		return nil
	}

	next, err := document.Open(&warrenv1.StoredDocument{Document: doc, Time: time.Now().UnixMilli()}, log)
	if err != nil || c.Store.State().Snapshot().Format() < command.SettingChangesSince {
		return nil
	}

	var before []byte
	if history := c.Store.State().Snapshot().Documents().History(next.Kind, next.Name); len(history) > 0 {
		before = history[0].Body
	}
	if isThresholds {
		return compareThresholds(before, next, log)
	}
	return compareReceivers(before, next.Body)
}

// compareReceivers names receivers and keys but no values, since those are addresses and secrets.
func compareReceivers(before, after []byte) []*warrenv1.SettingChange {
	var changes []*warrenv1.SettingChange
	for _, c := range outline.Compare(receivers.OutlineOf(before), receivers.OutlineOf(after)) {
		what := "changed (" + strings.Join(c.Keys(), ", ") + ")"
		if c.Before == nil {
			what = "added"
		} else if c.After == nil {
			what = "removed"
		}
		changes = append(changes, &warrenv1.SettingChange{Name: c.Name, After: what})
	}
	return changes
}

func compareThresholds(before []byte, next *document.Version, log *trust.Log) []*warrenv1.SettingChange {
	const key, unset = "threshold", "not set"
	outlineOf := func(body []byte) outline.Outline {
		var all fleetv1.Adjustments
		_ = proto.Unmarshal(body, &all) // a document that cannot be read adjusts nothing
		out := outline.Outline{}
		for _, a := range all.GetAdjustments() {
			name := fmt.Sprintf("%s for %s", a.GetRule(), nameTarget(a.GetOn(), next.Customer, log))
			out[name] = map[string]string{key: fleet.FormatAdjustment(a, "")}
		}
		return out
	}

	var changes []*warrenv1.SettingChange
	for _, c := range outline.Compare(outlineOf(before), outlineOf(next.Body)) {
		changes = append(changes, &warrenv1.SettingChange{Name: c.Name, Before: cmp.Or(c.Before[key], unset), After: cmp.Or(c.After[key], unset)})
	}
	return changes
}

// nameTarget says what a threshold is on. Managers read the records of their customer's document, so
// it does not name the members of others there.
func nameTarget(on, customer string, log *trust.Log) string {
	id, err := identity.ParseNodeID(strings.TrimPrefix(on, fleet.OnDevice))
	if err != nil {
		return cmp.Or(on, "everything")
	}

	d, known := log.Device(id)
	if !known || customer != "" && !identity.SameCustomer(d.Customer, customer) {
		return on
	}
	return d.Name
}
