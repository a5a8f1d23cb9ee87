package jobs

import (
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/node/fault"
)

// resizeRefusal refuses a resize that is certain to stop the virtual machine, if a stop can destroy
// something there and the option "force" is not set. The poller decides the uncertain cases, from
// the state that it reads just before it acts.
func resizeRefusal(a *jobv1.Action, device job.Agentless) *fault.Error {
	vm := device.Inventory.GetVm()
	hasSizeAlready := a.GetOptions()["size"] != "" && a.GetOptions()["size"] == vm.GetSize()
	// StopRisk says what a stop would destroy. A stop is not certain if the machine can be resized
	// while it runs (HotPlug), or has the requested size already.
	if vm.GetStopRisk() == "" || a.GetOptions()["force"] == "true" || !needsStop(a, device.Inventory) || vm.GetHotPlug() || hasSizeAlready {
		return nil
	}
	return fault.New(fault.Denied, "the resize has to stop %q, and %s", device.Record.GetName(), vm.GetStopRisk()).Try("again with --force, to accept that").
		Says(fault.ResizeStops, device.Record.GetName(), vm.GetStopRisk())
}
