// Package proxmoxtest is a stand-in for Proxmox VE, written from its API documentation. It has
// not been compared with a real cluster.
//
// It serves the API calls that a source of the kind "proxmox" makes, and accepts one API token. As
// the documentation says, a change that a running virtual machine cannot hot-plug stays pending
// until the machine's next start, and a command returns a task.
package proxmoxtest
