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

// Needs is what the register uses of other features and of the kernel's local services.
type Needs struct {
	// Monitoring raises the register's alerts on controllers.
	Monitoring alerting.Monitoring

	// Loans ship machines and secure lost ones through these services. Assessment also looks up
	// the jobs that components link to.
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
	r := &store.Register{Facts: collector.Readable}
	return host.Features{
		collector.Feature(),
		r.Feature(),
		editing.Feature(r),
		importer.Feature(r),
		export.Feature(r),
		due.Feature(r),
		alerting.Feature(r, needs.Monitoring),
		impact.Feature(r),
		assess.Feature(r, needs.Jobs),
		savings.Feature(r),
		access.Feature(r),
		loans.Feature(r, loans.Needs{Invites: needs.Invites, Nodes: needs.Nodes, Records: needs.Records, Runs: needs.Runs, Jobs: needs.Jobs}),
		secrets.Feature(r),
		continuity.Feature(r, continuity.Needs{Snapshots: needs.Snapshots, Crises: needs.Crises, Secrets: needs.Secrets}),
		offboarding.Feature(r),
	}
}
