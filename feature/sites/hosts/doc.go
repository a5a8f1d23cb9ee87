// Package hosts probes and wakes adopted hosts. It does not carry their connections.
//
// On a technician's node, Poll asks the gateways of a site in parallel. On a gateway, Serves says
// which addresses the gateway connects to, Probe checks whether a host answers, and Waker is the
// session kind that sends a Wake-on-LAN packet.
//
// The package authorises nothing, which is the task of the gateway's broker. SSH to hosts is in
// feature/sessions/hostshell, forwards are in session/forward, and VNC is in session/screen/vnc.
package hosts
