package notify

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/receivers"
	"warren/fleet/report"
	"warren/mesh/identity"
	"warren/programs/telemetry/alert/rule"
)

// vocabulary is what routes can match at present. Where alerts or places is nil it is not known,
// and any word passes.
type vocabulary struct {
	// desk is this controller's help desk. It is nil where a file is only checked.
	desk helpDesk
	// severities are those that rules have, which may be more than the usual three.
	alerts, severities []string
	places             *receivers.Places
	// stored is when the file was stored. It is zero where a file is only checked.
	stored time.Time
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
		v.alerts = slices.Concat(report.JudgedRules(), rule.Own(), []string{rule.Due, rule.DueUnknown, fleet.SensorHigh, fleet.SensorLow})
		for _, search := range roster.OfKind(fleet.SearchAlertDocument) {
			v.alerts = append(v.alerts, search.GetName())
		}
		for _, r := range file.Rules {
			v.alerts = append(v.alerts, r.Alert)
			v.severities = append(v.severities, r.Labels["severity"])
		}
	}
	if roster.ReadsAll(reader) {
		v.places = placesOf(roster, "")
	}
	return v
}

// forCustomer returns the vocabulary of a customer's own file. It has that customer's sites, if the
// reader may read the file.
func (v vocabulary) forCustomer(code string, roster *fleet.Roster, reader fleet.Scope) vocabulary {
	v.customer = code
	v.places = nil
	if reader.Admin || slices.Contains(reader.Manages, code) {
		v.places = placesOf(roster, code)
	}
	return v
}

// placesOf returns the sites and customers of a roster, or only those of one customer. It is nil outside a mesh.
func placesOf(roster *fleet.Roster, only string) *receivers.Places {
	if len(roster.GetMachines()) == 0 {
		return nil
	}

	places := receivers.NewPlaces()
	for m := range roster.Devices() {
		if only == "" || identity.SameCustomer(m.GetCustomer(), only) {
			places.AddDevice(m.GetSite(), m.GetCustomer())
		}
	}
	for _, d := range roster.OfKind(fleet.CustomerDocument) {
		var profile customerv1.Profile
		isCurrent := proto.Unmarshal(d.GetBody(), &profile) == nil && profile.GetOffboarded() == 0
		if isCurrent && (only == "" || d.GetName() == only) {
			places.AddCustomer(d.GetName(), profile.GetName())
		}
	}
	return places
}
