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

// Actions returns all actions of a server.
func Actions() []string { return []string{On, Off, Reset, Shutdown} }

// ErrOff refuses to reset a server that is off, since some servers would take the reset as a
// request to start.
var ErrOff = errors.New("the server is switched off, so nothing was sent; warren wake switches it on")

// AlreadyDone returns a sentence that says so if the power is already as the action would leave it.
// Otherwise it returns "".
func AlreadyDone(action, power string) string {
	alreadyOn := power == "on" && action == On
	alreadyOff := power == "off" && (action == Off || action == Shutdown)
	if alreadyOn || alreadyOff {
		return "The server was " + power + " already."
	}
	return ""
}

// Sent returns the sentences for a command that the management controller has accepted: what was
// sent, and its effect.
func Sent(action, power, command string) string {
	effect := AlreadyDone(action, power)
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

// Unconfirmed returns the error for a command that got no answer.
func Unconfirmed(command string, why error) error {
	return fmt.Errorf("%s was sent, and may or may not have been carried out: %w", command, why)
}
