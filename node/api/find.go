package api

import (
	"net/netip"
	"strconv"
	"strings"

	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/hosts"
	dns "warren/node/names"
)

// FindDevice finds the one machine that word names: by name, NAME.MESH.internal,
// overlay address, or NodeID prefix.
// Live machines come before revoked ones of the same name.
func FindDevice(log *trust.Log, word string) (trust.Device, error) {
	word, _ = dns.Short(log, strings.TrimSpace(word))
	if d, ok := log.DeviceByName(word); ok {
		return d, nil
	}
	if id, err := identity.ParseNodeID(word); err == nil { // as pages name them, hundreds at once
		if d, ok := log.Device(id); ok {
			return d, nil
		}
	}
	addr, err := netip.ParseAddr(word)
	isAddr := err == nil
	var found []trust.Device
	for d := range log.Devices() {
		switch {
		case isAddr && !d.Revoked && (d.IPv4 == addr || log.Mesh().Address(d.ID) == addr),
			d.ID.HasPrefix(word),
			d.Name == word:
			found = append(found, d)
		}
	}
	switch len(found) {
	case 0:
		if h, err := hosts.Find(log, word); err != nil {
			return trust.Device{}, err
		} else if h != nil {
			return trust.Device{}, notForHosts(h)
		}
		err := fault.New(fault.NotFound, "no device %q in this mesh", word).Says(fault.NoDevice, word)
		if d, ok := log.FormerlyNamed(word); ok {
			return trust.Device{}, err.Try("%s, which is its new name", d.Name)
		}
		if len(word) > 0 && len(word) < identity.MinNodePrefix && strings.Trim(word, "0123456789abcdef") == "" {
			return trust.Device{}, err.Try("warren devices; an ID needs at least %d characters", identity.MinNodePrefix)
		}
		if (isAddr || strings.Contains(word, ".")) && len(log.Sites()) > 0 {
			return trust.Device{}, err.Try("warren devices, or warren gateway hosts; a LAN host has to be adopted first")
		}
		return trust.Device{}, err.Try("warren devices")
	case 1:
		return found[0], nil
	}
	for _, d := range found {
		if d.Name == word && !d.Revoked {
			return d, nil
		}
	}
	return trust.Device{}, fault.New(fault.Conflict, "%q matches %d devices", word, len(found)).Try("warren devices, then use more of the ID").Says(fault.ManyDevices, word, strconv.Itoa(len(found)))
}
