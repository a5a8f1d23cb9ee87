package directory

import (
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/node/client"
	"warren/node/fault"
)

// CheckNeighbours returns an error unless their records allow that a device is rescued through a
// neighbour: they are two managed machines of one customer.
func CheckNeighbours(device, neighbour trust.Device) error {
	const hint = "--via with another managed machine in the LAN of %s"
	if err := CheckPrivate(device, string(policy.Shell)); err != nil {
		return err
	}

	switch {
	case device.Client != nil:
		return client.NoSessions(device.Name)
	case device.ID == neighbour.ID:
		return fault.New(fault.Invalid, "%s cannot be its own neighbour", device.Name).Try(hint, device.Name)
	case neighbour.Client != nil || CheckPrivate(neighbour, string(policy.Shell)) != nil:
		return fault.New(fault.Denied, "%s is not a managed machine, so it passes on nothing", neighbour.Name).Try(hint, device.Name)
	case device.Customer != neighbour.Customer:
		return fault.New(fault.Denied, "%s and %s do not belong to the same customer", device.Name, neighbour.Name).Try(hint, device.Name)
	}
	return nil
}
