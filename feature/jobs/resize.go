package jobs

import (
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
