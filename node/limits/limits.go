package limits

import (
	"fmt"
	"slices"
	"time"

	"warren/consensus/document"
	"warren/consensus/policy"
	"warren/consensus/rows"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/node/problem"
)

// The state that controllers replicate through Raft has a size limit as a whole, and quotas for its
// contents. This file warns before they are reached. A problem.Limit holds the wording of a
// warning: "N % of the limit on <Of> of <Whose> is used; at the limit, <Then>", with Word as the
// key of its translation. Its Check(used, capacity) returns the warning only if the limit is near.

// FillsUp is the usage of the whole replicated state, in percent, from which users are warned.
// Writes by machines are refused from 75 %, and writes by people from 87 %.
const FillsUp = 60

const newOnesRefused = "new ones are refused"

// OfStorage returns a warning if the whole state is filling up. filled is its usage in percent.
func OfStorage(filled int) []problem.Problem {
	if filled < FillsUp {
		return nil
	}

	return []problem.Problem{{
		Code: problem.ControllersFull, Severity: problem.Warning, Args: []string{fmt.Sprint(filled)},
		Summary: fmt.Sprintf("the controllers' storage for this mesh is %d %% full; from 75 %% on they refuse session records and newcomers", filled),
		Hint:    "warren register erase and warren script remove, for what you no longer need; or found a second mesh for new customers",
	}}
}

// OfState returns a warning for each part of the state that is near its own limit. grants is the
// number of access rules in the policy.
func OfState(v state.View, grants int, now time.Time) []problem.Problem {
	if v.Log() == nil {
		return nil
	}

	auditLimit := problem.Limit{
		Word: "audit", Of: "older audit records", Then: "some go before they are a year old", Hint: "warren audit export, every month",
	}
	registerLimit := problem.Limit{
		Word: "register", Of: "the register", Then: "changes are refused", Hint: "warren register erase, for rows that you no longer need",
	}
	policyLimit := problem.Limit{
		Word: "policy", Of: fmt.Sprintf("the policy (%d grants and %d KiB)", policy.MaxGrants, policy.MaxText>>10), Then: "new grants are refused",
		Hint: "shorten its comments, or merge grants with groups and tags; each change also removes the grants that have ended",
	}
	policyPercent := max(grants*100/policy.MaxGrants, len(v.Policy())*100/policy.MaxText)

	warnings := slices.Concat(
		auditLimit.Check(int64(v.Audit().RetainedOfPeople()), int64(v.Audit().RoomToRetain())),
		registerLimit.Check(int64(v.Rows().Size()), rows.MaxBytes), // the register is the inventory of a firm's assets
		policyLimit.Check(int64(policyPercent), 100),
		ofTrustLog(v.Log()),
	)
	for _, used := range slices.Concat(v.Documents().Usage(now), v.Jobs().Usage(now)) {
		limit := documentLimit(used.Kind)
		limit.Then = newOnesRefused
		limit.Whose = used.Author
		warnings = append(warnings, limit.Check(int64(used.Percent), 100)...)
	}
	return warnings
}

// ofTrustLog returns warnings about the limits on IPv4 addresses and sites, and on how much a
// customer's manager may approve and change under the mandate that an admin has signed for them.
func ofTrustLog(log *trust.Log) []problem.Problem {
	addresses := problem.Limit{
		Word: "addresses", Of: "IPv4 addresses", Then: "no machine can join", Hint: "warren revoke, for machines that are gone; the range of a mesh cannot be changed",
	}
	sites := problem.Limit{
		Word: "sites", Of: "sites", Then: newOnesRefused, Hint: "warren gateway routes remove and warren gateway hosts remove, for sites that have closed",
	}
	warnings := slices.Concat(addresses.Check(log.IPv4Usage()), sites.Check(int64(len(log.Sites())), trust.MaxSites))

	for _, t := range log.Technicians() {
		mandates := problem.Limit{
			Word: "mandates", Of: "the approvals and changes", Whose: t.Name, Then: newOnesRefused,
			Hint: "warren technicians grant " + t.Name + " --on customer:CODE --manage, with the tags and sites that the mandate has now",
		}
		warnings = append(warnings, mandates.Check(int64(log.MandatesUsed(t)), 100)...)
	}
	return warnings
}

// documentLimit describes the quota that a kind of document (a signed setting) counts against.
func documentLimit(kind string) problem.Limit {
	switch kind {
	case document.Job:
		return problem.Limit{Word: "jobs", Of: "the stored jobs", Hint: "warren job cancel; a job is forgotten 30 days after its end"}
	case "script":
		return problem.Limit{Word: "scripts", Of: "the scripts", Hint: "warren script remove, which frees all versions of a script within an hour"}
	case document.Secret:
		return problem.Limit{Word: "secrets", Of: "the secrets", Hint: "warren secrets remove"}
	case document.Source:
		return problem.Limit{Word: "sources", Of: "the sources", Hint: "warren sources remove"}
	case document.Profile:
		return problem.Limit{Word: "profiles", Of: "the SNMP profiles", Hint: "warren sources profiles remove"}
	case document.BackupPlan, document.BackupStore:
		return problem.Limit{Word: "plans", Of: "the backup plans and stores", Hint: "warren snapshots plans remove; one plan can cover many machines"}
	case "silence", "search", "report":
		return problem.Limit{Word: "settings", Of: "the silences, saved searches and report schedules", Hint: "warren alerts silences end, or warren searches remove"}
	case document.SearchAlert:
		return problem.Limit{Word: "search-alerts", Of: "the saved searches that alert", Hint: "warren searches set NAME --alert off"}
	case document.Acceptance:
		return problem.Limit{Word: "acceptances", Of: "the accepted vulnerabilities", Hint: "warren patches accept CVE --on SELECTOR --remove"}
	case document.ReceiverSecret, document.CustomerReceivers, document.CustomerThresholds:
		return problem.Limit{Word: "receivers", Of: "the settings of alerts", Hint: "warren alerts notify remove"}
	}
	return problem.Limit{Word: "customers", Of: "the records of customers and technicians", Hint: "found a second mesh for new customers"}
}
