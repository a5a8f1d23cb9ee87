// Package wts queries Windows' logon sessions through the WTS API, for terminals and remote
// desktops. It is empty on other systems.
package wts
