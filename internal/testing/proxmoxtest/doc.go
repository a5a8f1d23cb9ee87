// Package proxmoxtest is a stand-in for Proxmox VE, written from its API documentation. It has
// not been compared with a real cluster.
//
// It serves the calls that the kind of source "proxmox" makes, with one API token. As the
// documentation says, a change that a running virtual machine cannot plug in stays pending
// until its next start, and a command returns a task.
package proxmoxtest
