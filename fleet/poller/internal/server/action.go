package server

import (
	"errors"
	"fmt"
)

// The actions of a server.
const (
	On = "on"
	// Off cuts the power.
	Off = "off"
	// Reset is hard, since a server that hangs would ignore a request.
	Reset = "reset"
	// Shutdown asks the operating system, as the power button does.
	Shutdown = "shutdown"
)

// Actions lists them.
func Actions() []string { return []string{On, Off, Reset, Shutdown} }

// ErrOff refuses to reset a server that is off, which some would take as a request to start.
var ErrOff = errors.New("the server is switched off, so nothing was sent; warren wake switches it on")

// Moot says that an action has nothing to change while the power is as it is; else it is empty.
func Moot(action, power string) string {
	if power == "on" && action == On || power == "off" && (action == Off || action == Shutdown) {
		return "The server was " + power + " already."
	}
	return ""
}

// Sent says what a command does that the controller has accepted.
func Sent(action, power, command string) string {
	effect := Moot(action, power)
	if effect == "" {
		effect = map[string]string{
			On:       "The server is being switched on.",
			Off:      "The power is being cut.",
			Reset:    "The server is being reset.",
			Shutdown: "The operating system is asked to shut down; if the server stays on, use --force.",
		}[action]
	}
	return "Sent " + command + ". " + effect
}

// Unconfirmed is the error of a command that got no answer.
func Unconfirmed(command string, why error) error {
	return fmt.Errorf("%s was sent, and may or may not have been carried out: %w", command, why)
}
