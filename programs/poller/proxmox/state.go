package proxmox

import (
	"cmp"
	"fmt"
	"strings"

	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/kind"

	"github.com/tidwall/gjson"
)

// The states of a node. A node and its guests have the status "unknown" when the node's pvestatd
// has been silent for five minutes.
const (
	nodeOnline    = "online"
	nodeOffline   = "offline"
	statusUnknown = "unknown"
)

// readNodes returns the state of each node by its name, and reports a problem for each node that is
// not online.
func readNodes(resources gjson.Result, r *kind.Reading) map[string]string {
	states := map[string]string{}
	for _, node := range resources.Get(`#(type=="node")#`).Array() {
		name := node.Get("node").Str
		states[name] = cmp.Or(node.Get("status").Str, statusUnknown)
		subject := "the node " + kind.Text(name)
		switch states[name] {
		case nodeOnline:
		case nodeOffline:
			r.AddProblem(kind.Critical, subject+" is offline")
		case statusUnknown:
			r.AddProblem(kind.Warning, subject+" is in the state unknown, so its guests are not monitored; check its service pvestatd")
		default:
			r.AddProblem(kind.Warning, fmt.Sprintf("%s is in the state %.40q, which is not known to be healthy", subject, states[name]))
		}
	}
	return states
}

// applyRunState sets an instance's state from a guest's status. For a virtual machine that is not
// stopped, the status is QEMU's RunState.
func applyRunState(i *cloud.Instance, fields map[string]gjson.Result) {
	switch status := cmp.Or(fields["qmpstatus"].Str, fields["status"].Str, statusUnknown); status {
	case "running", "colo":
		i.State = cloud.Running
	case "finish-migrate", "postmigrate", "inmigrate", "save-vm", "restore-vm":
		i.State = cloud.Running
		i.Transitional = strings.Clone(status)
	case "shutdown": // the system has shut down, and Proxmox is about to end QEMU
		i.State = cloud.Stopping
	case "stopped":
		i.State = cloud.Stopped
		if fields["lock"].Str == "suspended" {
			i.State = cloud.Suspended
		}
	case "paused", "suspended", "prelaunch":
		i.State = cloud.Suspended
	case "io-error", "internal-error", "guest-panicked", "watchdog", "debug":
		i.State = cloud.Suspended
		i.Fault = "QEMU has halted it: " + status
	case statusUnknown:
		i.State = cloud.Unknown
	default:
		i.State = cloud.Unknown
		i.Fault = cloud.UnknownValueText("its state", status)
	}
}

// applyHAState sets an instance's Fault, Transitional and StopRisk from the guest's state in the
// high availability (HA) manager.
func applyHAState(i *cloud.Instance, typ string, fields map[string]gjson.Result) {
	state := cmp.Or(fields["hastate"].Str, fields["ha"].Get("state").Str)
	switch state {
	case "", "stopped", "enabled", "disabled", "ignored", "migrate", "relocate":
	case "request_stop", "request_start", "request_start_balance", "freeze":
		i.Transitional = cmp.Or(i.Transitional, strings.Clone(state))
	case "started":
		if i.State == cloud.Stopped {
			i.Fault = "it has stopped although high availability should keep it running"
		}
	default:
		i.Fault = "its high availability is in the state " + state
	}

	managed := fields["ha"].Get("managed").Bool() || (state != "" && state != "ignored")
	if managed && typ == "qemu" {
		i.StopRisk = "high availability cuts its power if it has not shut down after 9 minutes"
	}
}

// rememberState records the guest's last known state. If the guest's node fails later, that state
// decides whether the guest counts as faulty.
func (g *guest) rememberState(i cloud.Instance) {
	if i.State != cloud.Unknown {
		g.stateKnown = true
		g.stoppedOnPurpose = i.State == cloud.Stopped && i.Fault == ""
	}
}

// applyNodeState corrects an entry of the cluster's list according to the state of its node. It
// also remembers the guest's state while the list can be trusted. Once a node has been silent for
// five minutes, the entries of its guests lose their names, states and template flags.
func (g *guest) applyNodeState(i cloud.Instance, nodeState string) cloud.Instance {
	// While the node is offline, the remembered state is kept, unless there is none yet.
	if nodeState != nodeOffline || !g.stateKnown {
		g.rememberState(i)
	}

	switch {
	case nodeState == nodeOffline && g.stoppedOnPurpose: // the guest was not meant to run, so it has no fault
		i.State = cloud.Stopped
	case nodeState == nodeOffline && g.stateKnown:
		i.State = cloud.Unknown
		i.Fault = "its node " + i.Host + " does not respond"
	case nodeState == nodeOffline: // the guest may be stopped, or may be a template
		i.WhyUnknown = "its node " + i.Host + " is offline"
	case nodeState != nodeOnline && i.State == cloud.Unknown:
		i.WhyUnknown = "its node " + i.Host + " does not report its state"
	}
	return i
}
