// Package ipmi is the kind of source that polls a server's management controller by IPMI 2.0
// over the LAN, and switches its power.
//
// Each poll opens a session and closes it, even after the poll's time has run out. Sessions use
// cipher suite 17 or else 3, which both authenticate and encrypt. A poll needs the privilege level
// User, and an action needs Operator.
//
// The server is online if its power state can be read. If the FRU data (vendor, model and serial
// number), the sensors or the event log cannot be read, only that part is missing. The list of
// sensors is read again only when it has changed. Sensors behind another controller are left out,
// since they need bridging.
package ipmi
