// Package wua drives the Windows Update Agent through its COM API, for the inventory and for jobs
// that install updates. The agent asks the update source that the machine is configured for:
// Microsoft, or a WSUS server.
//
// The package also decides which updates count as pending, as security updates and as urgent. That
// code works on every system. Only Agent, which makes the COM calls, needs Windows.
package wua
