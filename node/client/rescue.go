package client

import "warren/node/fault"

// WithNeighbour returns the error of a device that does not answer, with the command that opens a
// terminal through a neighbour that hears it. osUser is empty for the default user.
func WithNeighbour(offline *fault.Error, device, neighbour, osUser string) error {
	command := "warren shell " + device + " --via " + neighbour
	if osUser != "" {
		command += " --user " + osUser
	}
	return fault.New(offline.Kind, "%s, but its neighbour %s still hears it", offline.Message, neighbour).
		Try("%s", command).Says(offline.Said.Code, offline.Said.Args...)
}
