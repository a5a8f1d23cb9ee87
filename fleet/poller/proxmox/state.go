package proxmox

import (
	"cmp"
	"fmt"
	"strings"

	"warren/fleet/poller/internal/cloud"
	"warren/fleet/poller/kind"

	"github.com/tidwall/gjson"
)

// The states of a node. It is unknown, as its guests are, when pvestatd has been silent for five minutes.
const (
	online  = "online"
	offline = "offline"
	unknown = "unknown"
)

// readNodes gives the state of each node by its name, and reports those that are not online.
func readNodes(resources gjson.Result, r *kind.Reading) map[string]string {
	states := map[string]string{}
	for _, node := range resources.Get(`#(type=="node")#`).Array() {
		name := node.Get("node").Str
		states[name] = cmp.Or(node.Get("status").Str, unknown)
		subject := "the node " + kind.Text(name)
		switch states[name] {
		case online:
		case offline:
			r.Problem(kind.Critical, subject+" is offline")
		case unknown:
			r.Problem(kind.Warning, subject+" is in the state unknown, so its guests are not monitored; check its service pvestatd")
		default:
			r.Problem(kind.Warning, fmt.Sprintf("%s is in the state %.40q, which is not known to be healthy", subject, states[name]))
		}
	}
	return states
}

// readRunState judges a guest's status, which for a virtual machine that is not stopped is QEMU's RunState.
func readRunState(i *cloud.Instance, fields map[string]gjson.Result) {
	switch status := cmp.Or(fields["qmpstatus"].Str, fields["status"].Str, unknown); status {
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
	case unknown:
		i.State = cloud.Unknown
	default:
		i.State = cloud.Unknown
		i.Fault = cloud.Unlisted("its state", status)
	}
}

// readHA judges the state of a guest's service in the HA manager.
func readHA(i *cloud.Instance, typ string, fields map[string]gjson.Result) {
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
	if managed := fields["ha"].Get("managed").Bool() || state != "" && state != "ignored"; managed && typ == "qemu" {
		i.StopRisk = "high availability cuts its power if it has not shut down after 9 minutes"
	}
}

// noteState remembers what the last known state means if the guest's node fails.
func (g *guest) noteState(i cloud.Instance) {
	if i.State != cloud.Unknown {
		g.seen = true
		g.resting = i.State == cloud.Stopped && i.Fault == ""
	}
}

// onNode corrects an entry of the cluster's list by the state of its node. Once a node has been
// silent for five minutes, its entries lose their names, states and template flags.
func (g *guest) onNode(i cloud.Instance, node string) cloud.Instance {
	if node != offline || !g.seen {
		g.noteState(i)
	}
	switch {
	case node == offline && g.resting: // which is no loss
		i.State = cloud.Stopped
	case node == offline && g.seen:
		i.State = cloud.Unknown
		i.Fault = "its node " + i.Host + " does not respond"
	case node == offline: // it may be stopped, or a template
		i.WhyUnknown = "its node " + i.Host + " is offline"
	case node != online && i.State == cloud.Unknown:
		i.WhyUnknown = "its node " + i.Host + " does not report its state"
	}
	return i
}
