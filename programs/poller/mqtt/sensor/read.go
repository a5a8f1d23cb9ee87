package sensor

import (
	"cmp"
	"net/netip"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/fleet/source"
	"warren/programs/poller/kind"
)

// Read fills r with the current state of the sensor with the given key, as kind.DeviceSet
// specifies. Only a sensor that is online has series.
func (t *Table) Read(key string, r *kind.Reading) kind.Status {
	s := cmp.Or(t.sensors[key], t.departed[key])
	if s == nil {
		return kind.Status{State: unknown, Reason: "the sensor has been removed"}
	}

	now := time.Now()
	s.updateState(now)
	s.expireDueValues(toUnixSeconds(now))
	// Publish the changes that the rate limit has held back, if they are due by now.
	for factKind := range s.facts {
		s.publishFact(Fact(factKind))
	}
	for _, set := range s.settings {
		s.publishSetting(set)
	}
	s.updateUsualRanges(toUnixSeconds(now))

	s.fillInventory(r.Inventory)
	r.Events = s.events
	s.events = nil
	if s.state == online {
		s.addSeries(r)
	}

	name := s.facts[Name].published
	status := kind.Status{Name: cmp.Or(name, s.key), NameUnconfirmed: name != s.nameFromBroker, State: s.state, Reason: s.stateReason(), LastHeard: s.lastHeard}
	if ip, err := netip.ParseAddr(s.facts[Address].published); err == nil {
		status.Address = ip.WithZone("").String()
	}
	return status
}

func (s *Sensor) fillInventory(inv *fleetv1.Inventory) {
	published := func(factKind Fact) string { return s.facts[factKind].published }
	inv.Area = published(Area)
	inv.Hardware = &fleetv1.Hardware{Vendor: published(Vendor), Model: published(Model), Serial: published(Serial), Firmware: published(Firmware)}
	inv.Sensor = &fleetv1.Sensor{Dialect: s.dialect, SilentAfter: uint32((s.silenceLimit() + time.Second - 1) / time.Second)}
	// The offered firmware is shown only if the sensor does not run it already.
	if !s.RunsVersion(published(OfferedFirmware)) {
		inv.Sensor.AvailableFirmware = published(OfferedFirmware)
	}
	if s.offlineReason != "" {
		inv.Equipment = &fleetv1.Equipment{Faults: []string{s.offlineReason}}
	}
	if ip, err := netip.ParseAddr(published(Address)); err == nil {
		inv.Interfaces = []*fleetv1.NetworkInterface{{Mac: s.mac, Up: true, Addresses: []string{netip.PrefixFrom(ip, ip.BitLen()).String()}}}
	}

	for _, set := range s.settings {
		reported := set.reported.published
		// The area is set like a setting, but is never sent to the sensor. The desired area
		// replaces the reported one in the inventory.
		if set.name == source.AreaSetting {
			reported = inv.GetArea()
			inv.Area = cmp.Or(set.desired, inv.GetArea())
		}
		inventorySetting := &fleetv1.Setting{Name: set.name, Desired: set.desired, Asked: set.desiredAtMs, Drifted: set.drifted}
		if reported != "" {
			inventorySetting.Reported = &reported
		}
		inv.Sensor.Settings = append(inv.Sensor.Settings, inventorySetting)
	}

	for i := range s.values {
		if v := &s.values[i]; v.unit != "" {
			if inv.Sensor.Units == nil {
				inv.Sensor.Units = map[string]string{}
			}
			inv.Sensor.Units[v.name] = v.unit
		}
	}

	if len(s.usualRanges) > 0 {
		inv.Sensor.Usual = make(map[string]*fleetv1.UsualRange, len(s.usualRanges))
	}
	for name, r := range s.usualRanges {
		inv.Sensor.Usual[name] = &fleetv1.UsualRange{Low: r[0], High: r[1]}
	}
}

// addSeries adds the sensor's valid values to r, and the flags for unusual values, batteries,
// problems and drift.
func (s *Sensor) addSeries(r *kind.Reading) {
	for i := range s.values {
		v := &s.values[i]
		if !v.isSeries() || v.validUntil == 0 {
			continue
		}
		r.Add(series.SensorValue, v.Number, "name", v.name)
		// Only a number that is unusual, or has been unusual this week, has a series for that flag.
		if h := &v.history; v.Kind == Number && (h.unusualSince != 0 || h.episodes > 0) {
			r.AddBool(series.SensorUnusual, h.unusualSince != 0, "name", v.name)
		}
	}

	s.addBatterySeries(r)
	s.addProblems(r)

	for _, set := range s.settings {
		// Only a setting that somebody has set can drift. The area cannot, since it is never sent
		// to the sensor.
		if set.desiredAtMs == 0 || set.name == source.AreaSetting {
			continue
		}
		// While the sensor has yet to answer a new desired value, it is not known whether the
		// setting has drifted.
		if set.drifted || set.desired == "" || s.SettingEquals(set.name, set.desired) {
			r.AddBool(series.SensorDrift, set.drifted, "setting", set.name)
		}
	}

	if n := s.omitted.count(); n > 0 {
		r.Omitted["series"] += n
	}
}
