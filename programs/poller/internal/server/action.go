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
	// Reset is a hard reset, since a server that hangs would ignore a request to restart.
	Reset = "reset"
	// Shutdown asks the operating system to shut down, as the power button does.
	Shutdown = "shutdown"
)

// Actions returns all actions of a server.
func Actions() []string { return []string{On, Off, Reset, Shutdown} }

// ErrOff is the error for resetting a server that is off. The reset is not sent, since some servers
// would take it as a request to start.
var ErrOff = errors.New("the server is switched off, so nothing was sent; warren wake switches it on")

// AlreadyDone returns a sentence for the user if the server is already in the power state that the
// action leads to. Otherwise it returns "". power is "on", "off", or empty if unknown.
func AlreadyDone(action, power string) string {
	alreadyOn := power == "on" && action == On
	alreadyOff := power == "off" && (action == Off || action == Shutdown)
	if alreadyOn || alreadyOff {
		return "The server was " + power + " already."
	}
	return ""
}

// DescribeSent describes a command that the management controller has accepted, and the command's
// effect. power is the server's power state before the command.
func DescribeSent(action, power, command string) string {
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

// UnconfirmedError returns the error for a command that got no answer.
func UnconfirmedError(command string, cause error) error {
	return fmt.Errorf("%s was sent, and may or may not have been carried out: %w", command, cause)
}
