package sensor

import (
	"cmp"
	"net/netip"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/poller/kind"
	"warren/fleet/series"
	"warren/fleet/source"
)

// Read is that of kind.Many. Only a sensor that is online has series.
func (t *Table) Read(key string, r *kind.Reading) kind.Status {
	s := cmp.Or(t.sensors[key], t.left[key])
	if s == nil {
		return kind.Status{State: unknown, Reason: "the sensor has been removed"}
	}
	now := time.Now()
	s.judge(now)
	s.expire(at(now))
	for which := range s.facts { // what was held back may be due
		s.tell(Fact(which))
	}
	for _, set := range s.settings {
		s.tellSetting(set)
	}
	s.reviseUsual(at(now))
	s.describe(r.Inventory)
	r.Events, s.events = s.events, nil
	if s.state == online {
		s.measure(r)
	}
	status := kind.Status{Name: cmp.Or(s.facts[Name].told, s.key), NameUnconfirmed: s.facts[Name].told != s.named, State: s.state, Reason: s.reason(), Heard: s.heard}
	if ip, err := netip.ParseAddr(s.facts[Address].told); err == nil {
		status.Address = ip.WithZone("").String()
	}
	return status
}

func (s *Sensor) describe(inv *fleetv1.Inventory) {
	told := func(which Fact) string { return s.facts[which].told }
	inv.Area = told(Area)
	inv.Hardware = &fleetv1.Hardware{Vendor: told(Vendor), Model: told(Model), Serial: told(Serial), Firmware: told(Firmware)}
	inv.Sensor = &fleetv1.Sensor{Dialect: s.dialect, SilentAfter: uint32((s.limit() + time.Second - 1) / time.Second)}
	if !s.Runs(told(Offered)) {
		inv.Sensor.AvailableFirmware = told(Offered)
	}
	if s.absence != "" {
		inv.Equipment = &fleetv1.Equipment{Faults: []string{s.absence}}
	}
	if ip, err := netip.ParseAddr(told(Address)); err == nil {
		inv.Interfaces = []*fleetv1.NetworkInterface{{Mac: s.mac, Up: true, Addresses: []string{netip.PrefixFrom(ip, ip.BitLen()).String()}}}
	}
	for _, set := range s.settings {
		reported := set.reported.told
		if set.name == source.AreaSetting {
			reported, inv.Area = inv.GetArea(), cmp.Or(set.desired, inv.GetArea())
		}
		out := &fleetv1.Setting{Name: set.name, Desired: set.desired, Asked: set.asked, Drifted: set.drifted}
		if reported != "" {
			out.Reported = &reported
		}
		inv.Sensor.Settings = append(inv.Sensor.Settings, out)
	}
	for i := range s.values {
		if v := &s.values[i]; v.unit != "" {
			if inv.Sensor.Units == nil {
				inv.Sensor.Units = map[string]string{}
			}
			inv.Sensor.Units[v.name] = v.unit
		}
	}
	if len(s.usual) > 0 {
		inv.Sensor.Usual = make(map[string]*fleetv1.UsualRange, len(s.usual))
	}
	for name, r := range s.usual {
		inv.Sensor.Usual[name] = &fleetv1.UsualRange{Low: r[0], High: r[1]}
	}
}

func (s *Sensor) measure(r *kind.Reading) {
	for i := range s.values {
		v := &s.values[i]
		if !v.isSeries() || v.until == 0 {
			continue
		}
		r.Add(series.SensorValue, v.Number, "name", v.name)
		if h := &v.history; v.Kind == Number && (h.left != 0 || h.episodes > 0) {
			r.AddBool(series.SensorUnusual, h.left != 0, "name", v.name)
		}
	}
	s.measureBattery(r)
	s.measureProblems(r)
	for _, set := range s.settings {
		if set.asked != 0 && set.name != source.AreaSetting && (set.drifted || set.desired == "" || s.Agrees(set.name, set.desired)) {
			r.AddBool(series.SensorDrift, set.drifted, "setting", set.name)
		}
	}
	if n := s.omitted.count(); n > 0 {
		r.Omitted["series"] += n
	}
}
