package jobs

import (
	"slices"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/node/fault"
)

// riskyResize refuses a resize without the option "force" that is sure to need a stop which can
// destroy something. The poller decides the other cases, from what it reads just before it acts.
func riskyResize(a *jobv1.Action, device job.Agentless) *fault.Error {
	vm := device.Inventory.GetVm()
	hasSize := a.GetOptions()["size"] != "" && a.GetOptions()["size"] == vm.GetSize()
	if vm.GetStopRisk() == "" || a.GetOptions()["force"] == "true" || !needsStop(a, device.Inventory) || vm.GetHotPlug() || hasSize {
		return nil
	}
	return fault.New(fault.Denied, "the resize has to stop %q, and %s", device.Record.GetName(), vm.GetStopRisk()).Try("again with --force, to accept that")
}

// withoutNeedlessForce takes the option "force" out of a resize where none of its machines needs
// it, since an older poller refuses a job that has it.
func withoutNeedlessForce(w *jobv1.Work, devices []job.Agentless) *jobv1.Work {
	a := w.GetAction()
	if a.GetName() != job.VMResize || a.GetOptions()["force"] == "" {
		return w
	}
	needsForce := func(d job.Agentless) bool {
		if d.Inventory == nil { // as in a job that is run again
			return true
		}
		mayStop := a.GetOptions()["stop"] == "true" || needsStop(a, d.Inventory)
		return mayStop && d.Inventory.GetVm().GetStopRisk() != ""
	}
	if slices.ContainsFunc(devices, needsForce) {
		return w
	}
	w = proto.CloneOf(w)
	delete(w.GetAction().GetOptions(), "force")
	return w
}
