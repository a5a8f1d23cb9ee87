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

// parserEnv holds what the parser of a receivers file needs to know about the mesh: the names that
// routes can match, the secrets and the help desk.
type parserEnv struct {
	// desk is this controller's help desk. It is nil if the file is only being checked.
	desk helpDesk
	// alerts has the names of the rules. If it is nil, any name is accepted. severities has the
	// rules' severities, which may go beyond critical, warning and info.
	alerts, severities []string
	// places has the sites and customers. If it is nil, any site or customer is accepted.
	places *receivers.Places
	// storedAt is when the file was stored. It is zero if the file is only being checked.
	storedAt time.Time
	// secrets maps the names in placeholders to their secrets. It is nil if the file may not have
	// placeholders.
	secrets map[string][]byte
	// currentFile is the receivers file in force, or nil. Placeholders without a name are looked up
	// in it.
	currentFile *fleetv1.Document
	// customer is the code of the customer whose own file is being parsed, or empty for the mesh's
	// file.
	customer string
	// meshSettings is the mesh's parsed file, on which a customer's file builds. It may be nil.
	meshSettings *settings
}

// secretsOf returns the unsealed secrets of a roster by their names.
func secretsOf(roster *fleet.Roster) map[string][]byte {
	out := map[string][]byte{}
	for _, d := range roster.DocumentsOfKind(fleet.ReceiverSecretDocument) {
		out[d.GetName()] = d.GetBody()
	}
	return out
}

// allowPlaceholders lets a new file use placeholders for the secrets of the current file.
func (env *parserEnv) allowPlaceholders(roster *fleet.Roster) {
	env.secrets = secretsOf(roster)
	// The loop runs at most once, and assigns the mesh's receivers file to env.currentFile.
	for _, env.currentFile = range roster.DocumentsOfKind(fleet.ReceiversDocument) {
		env.secrets[receivers.WholeFileName(env.currentFile.GetRevision())] = env.currentFile.GetBody()
	}
}

// newParserEnv returns a parserEnv with the names that routes can match, as far as the reader may
// know them. It includes sites and customers only if the reader may see all of them.
func newParserEnv(roster *fleet.Roster, reader fleet.Scope) parserEnv {
	var env parserEnv
	text := []byte(rule.Defaults)
	if applied := roster.DocumentsOfKind(fleet.RulesDocument); len(applied) > 0 {
		text = applied[0].GetBody()
	}

	// The names of rules may reveal customers, so a technician who is confined to some customers
	// does not get them. A reader without a name is not a technician.
	if file, err := rule.Parse(text); err == nil && (!reader.Confined() || reader.Name == "") {
		env.alerts = slices.Concat(report.ComputedRules(), rule.ControllerAlerts(), []string{rule.Due, rule.DueUnknown, fleet.SensorHigh, fleet.SensorLow})
		for _, search := range roster.DocumentsOfKind(fleet.SearchAlertDocument) {
			env.alerts = append(env.alerts, search.GetName())
		}
		for _, r := range file.Rules {
			env.alerts = append(env.alerts, r.Alert)
			env.severities = append(env.severities, r.Labels["severity"])
		}
	}

	if roster.ReadsAll(reader) {
		env.places = placesOf(roster, "")
	}
	return env
}

// forCustomer returns a copy of env for parsing a customer's own file. The copy has only that
// customer's sites, and has none unless the reader is an admin or one of the customer's managers.
func (env parserEnv) forCustomer(code string, roster *fleet.Roster, reader fleet.Scope) parserEnv {
	env.customer = code
	env.places = nil
	if reader.Admin || slices.Contains(reader.Manages, code) {
		env.places = placesOf(roster, code)
	}
	return env
}

// placesOf returns the sites and customers of a roster, limited to onlyCustomer unless that is
// empty. It returns nil if the roster has no machines.
func placesOf(roster *fleet.Roster, onlyCustomer string) *receivers.Places {
	if len(roster.GetMachines()) == 0 {
		return nil
	}

	places := receivers.NewPlaces()
	for m := range roster.Devices() {
		if onlyCustomer == "" || identity.SameCustomer(m.GetCustomer(), onlyCustomer) {
			places.AddDevice(m.GetSite(), m.GetCustomer())
		}
	}

	for _, d := range roster.DocumentsOfKind(fleet.CustomerDocument) {
		var profile customerv1.Profile
		isCurrent := proto.Unmarshal(d.GetBody(), &profile) == nil && profile.GetOffboarded() == 0
		if isCurrent && (onlyCustomer == "" || d.GetName() == onlyCustomer) {
			places.AddCustomer(d.GetName(), profile.GetName())
		}
	}
	return places
}
