package notify

import (
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/receivers"
	"warren/fleet/report"
	"warren/fleet/telemetry/alert/rule"
	"warren/mesh/identity"
)

// vocabulary is what routes can match at present. An empty list is not known, and
// any word passes.
type vocabulary struct {
	// desk is this controller's help desk. It is nil where a file is only checked.
	desk                     helpDesk
	alerts, sites, customers []string
	// secrets are what placeholders stand for, by name; nil where a file may have none. A bare
	// placeholder is looked up in inForce, which may be nil.
	secrets map[string][]byte
	inForce *fleetv1.Document
	// customer is the code of the customer whose own file is read, and mesh then the settings in
	// the mesh's file, or nil.
	customer string
	mesh     *settings
}

// secretsOf returns the unsealed secrets of a roster by their names.
func secretsOf(roster *fleet.Roster) map[string][]byte {
	out := map[string][]byte{}
	for _, d := range roster.OfKind(fleet.ReceiverSecretDocument) {
		out[d.GetName()] = d.GetBody()
	}
	return out
}

// allowPlaceholders lets a file that is to replace the one in force keep its secrets.
func (v *vocabulary) allowPlaceholders(roster *fleet.Roster) {
	v.secrets = secretsOf(roster)
	for _, v.inForce = range roster.OfKind(fleet.ReceiversDocument) {
		v.secrets[receivers.WholeName(v.inForce.GetRevision())] = v.inForce.GetBody()
	}
}

// vocabularyOf has sites and customers only for a reader who may know them all.
func vocabularyOf(roster *fleet.Roster, reader fleet.Scope) vocabulary {
	var v vocabulary
	text := []byte(rule.Defaults)
	if applied := roster.OfKind(fleet.RulesDocument); len(applied) > 0 {
		text = applied[0].GetBody()
	}
	if file, err := rule.Parse(text); err == nil && (!reader.Confined() || reader.Name == "") {
		v.alerts = slices.Concat(report.BackupRules(), rule.Own(), []string{rule.Due, rule.DueUnknown, fleet.SensorHigh, fleet.SensorLow})
		for _, r := range file.Rules {
			v.alerts = append(v.alerts, r.Alert)
		}
	}
	if roster.ReadsAll(reader) {
		sites := map[string]bool{}
		customers := map[string]bool{}
		for m := range roster.Devices() {
			sites[m.GetSite()], sites[identity.ShortSite(m.GetSite(), m.GetCustomer())] = true, true
			customers[m.GetCustomer()], customers[identity.CustomerCode(m.GetCustomer())] = true, true
		}
		for _, d := range roster.OfKind(fleet.CustomerDocument) {
			customers[d.GetName()] = true
		}
		v.sites, v.customers = slices.Collect(maps.Keys(sites)), slices.Collect(maps.Keys(customers))
	}
	return v
}

// warnOfUnknown warns of each of n's words that matches nothing. That is no error:
// the rule or the machine may come later.
func (p *parser) warnOfUnknown(n *yaml.Node, words, known []string, format string) {
	for _, word := range words {
		if !allows(known, word) {
			p.warn("line %d: %s", n.Line, fmt.Sprintf(format, word))
		}
	}
}
