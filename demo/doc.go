// Package demo runs a whole mesh on one machine, as real processes of the
// warren binary that speak over loopback only: three controllers, a technician's
// node, and devices. One controller is also the gateway of a site, whose LAN is a
// loopback subnet with a web page that this package serves. It needs no root.
//
//	warren demo (this package) -- starts, watches, ends --> warren up ...
//	     ^                                                     (one a node)
//	     +-- control socket: status, stop NAME, start NAME
//
// The tour (Config.Tour) is another mesh: that of a service provider with two customers. Its
// nodes are real too. This package simulates its switch and printer (SNMP) and its sensors (MQTT),
// and generates its past as files in the nodes' own folders: a backlog in each outbox, and the
// controllers' history for monthly reports. So no node needs a call that takes invented readings.
//
// The nodes share this machine, so each is marked (platform.Dir.Demo) and refuses
// built-in actions such as a reboot. Commands and scripts do run here.
//
// Everything lies in one folder, which Run removes; after a failure the logs stay.
// The processes are gone when Run returns: they are children in the demo's own
// process group and get SIGTERM, then SIGKILL. A node that is stopped keeps its
// folder until the end, so that starting it again shows what a restart does.
package demo
