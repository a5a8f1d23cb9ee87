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

// Features are the register's, for one node.
func Features(monitoring alerting.Monitoring) host.Features {
	known := new(facts.Collector)
	r := &store.Register{Facts: known.Readable}
	return host.Features{
		known.Feature(),
		r.Feature(),
		editing.Feature(r),
		importer.Feature(r),
		export.Feature(r),
		due.Feature(r),
		alerting.Feature(r, monitoring),
		impact.Feature(r),
		assess.Feature(r),
		savings.Feature(r),
		access.Feature(r),
		loans.Feature(r),
		secrets.Feature(r),
		continuity.Feature(r),
		offboarding.Feature(r),
	}
}
