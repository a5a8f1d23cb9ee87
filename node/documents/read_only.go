package documents

import (
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/node/caller"
	"warren/node/view"
)

// CheckMayWrite refuses a document of a customer whom its author may only monitor. The author's node
// checks that for a clear message, and the controller that takes the document checks it again.
//
// A silence needs only some right to write here, since controllers decide for each alert whether it holds.
func CheckMayWrite(v *view.Cache, author trust.Technician, kind, customer string) error {
	rules, _ := document.KindOf(kind)
	rights := v.MonitorRights(author)

	var allowed bool
	switch {
	case kind == fleet.SilenceDocument:
		allowed = !rights.Observer || !rights.Write.None()
	case rules.Observers:
		allowed = true
	case rules.Job, customer == "", customer == document.EveryCustomer: // each machine decides on a job
		allowed = !rights.Observer
	default:
		allowed = !rights.OnlyWatches(customer)
	}

	if !allowed {
		return caller.ReadOnly(author)
	}
	return nil
}
