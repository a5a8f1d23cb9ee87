// Package hosts is what nodes do for adopted hosts, apart from carrying their
// connections.
//
// On a technician's node, Poll asks the site's gateways.
// On a gateway, Serves says which addresses it connects to, Probe whether a
// host answers, and Waker is the session kind that sends a Wake-on-LAN packet.
//
// It authorises nothing: the gateway's broker does. SSH is in feature/sessions/hostshell,
// forwards in session/forward, and VNC in session/screen/vnc.
package hosts
