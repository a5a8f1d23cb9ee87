package register

import (
	"warren/feature/register/access"
	"warren/feature/register/alerting"
	"warren/feature/register/assess"
	"warren/feature/register/continuity"
	"warren/feature/register/due"
	"warren/feature/register/editing"
	"warren/feature/register/export"
	"warren/feature/register/facts"
	"warren/feature/register/impact"
	"warren/feature/register/importer"
	"warren/feature/register/loans"
	"warren/feature/register/offboarding"
	"warren/feature/register/savings"
	"warren/feature/register/secrets"
	"warren/feature/register/store"
	"warren/node/host"
)

// Needs lists the services of other features and of the node's core that the register uses.
type Needs struct {
	// Monitoring raises the register's alerts on controllers.
	Monitoring alerting.Monitoring

	// Package loans uses these services to ship machines and to secure lost ones. Package assess
	// also uses Jobs, to look up the jobs that components link to.
	Invites loans.Invites
	Nodes   loans.Nodes
	Records loans.Records
	Runs    loans.Runs
	Jobs    loans.Jobs

	// The continuity plan is made from these services.
	Snapshots continuity.Snapshots
	Crises    continuity.Crises
	Secrets   continuity.Secrets
}

// Features returns the parts of the register for one node.
func Features(needs Needs) host.Features {
	collector := new(facts.Collector)
	register := &store.Register{Facts: collector.Readable}
	return host.Features{
		collector.Feature(),
		register.Feature(),
		editing.Feature(register),
		importer.Feature(register),
		export.Feature(register),
		due.Feature(register),
		alerting.Feature(register, needs.Monitoring),
		impact.Feature(register),
		assess.Feature(register, needs.Jobs),
		savings.Feature(register),
		access.Feature(register),
		loans.Feature(register, loans.Needs{Invites: needs.Invites, Nodes: needs.Nodes, Records: needs.Records, Runs: needs.Runs, Jobs: needs.Jobs}),
		secrets.Feature(register),
		continuity.Feature(register, continuity.Needs{Snapshots: needs.Snapshots, Crises: needs.Crises, Secrets: needs.Secrets}),
		offboarding.Feature(register),
	}
}
