package demo

import (
	"context"
	"fmt"
	"slices"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet"
	"warren/fleet/source"
	"warren/internal/simulated"
	"warren/node/platform"
)

// polledDevice is a simulated device, with what its polls have found at earlier times.
type polledDevice struct {
	id       string
	seriesAt func(time.Time) []*agentlessv1.Series
}

// equipSite gives the site of a gateway that has not started yet its LAN and its simulated
// devices, and the gateway a backlog of their polls.
func (t *tour) equipSite(ctx context.Context, gateway tourMachine) error {
	lan := "127.0.10.0/24"
	addDevices := t.addSwitchAndPrinter
	if gateway.customer == bakery {
		lan = "127.0.20.0/24"
		addDevices = t.addNamedSensors
	}
	if err := t.founder.command("gateway", "routes", "add", lan, "--gateway", gateway.name)(ctx); err != nil {
		return err
	}
	devices, err := addDevices(ctx, gateway)
	if err != nil {
		return err
	}
	return writeBacklog(platform.Dir(t.members[gateway.name].dir), fleet.PolledSamples, func(at time.Time) ([]byte, error) {
		report := &agentlessv1.Report{}
		for _, device := range devices {
			report.Polls = append(report.Polls, &agentlessv1.Poll{Device: device.id, State: agentlessv1.PollState_POLL_STATE_ONLINE, Series: device.seriesAt(at)})
		}
		return source.Encode(report)
	})
}

func (t *tour) addSwitchAndPrinter(ctx context.Context, gateway tourMachine) ([]polledDevice, error) {
	booted := time.Now().Add(-41 * day)
	var devices []polledDevice
	for _, agent := range []struct {
		name, address string
		update        func(*mib, time.Time)
		seriesAt      func(time.Time) []*agentlessv1.Series
	}{
		{tourSwitch, switchAddress, (&simulatedSwitch{booted: booted, counted: booted}).update, switchSeries},
		{tourPrinter, printerAddress, simulatedPrinter{booted}.update, printerSeries},
	} {
		target, err := t.serveSNMP(agent.address, agent.update)
		if err != nil {
			return nil, err
		}
		// The usual ports for traps and syslog need root.
		id, err := t.addSource(ctx, gateway, "snmp", agent.name, target, "--trap-port", "0", "--syslog-port", "0")
		if err != nil {
			return nil, err
		}
		devices = append(devices, polledDevice{fleet.DeviceID(id, ""), agent.seriesAt})
	}
	return devices, nil
}

func (t *tour) addNamedSensors(ctx context.Context, gateway tourMachine) ([]polledDevice, error) {
	url, err := t.serveNamedSensors()
	if err != nil {
		return nil, err
	}
	id, err := t.addSource(ctx, gateway, "mqtt", tourBroker, url, simulated.Flags()...)
	if err != nil {
		return nil, err
	}
	var devices []polledDevice
	for _, sensor := range namedSensors() {
		devices = append(devices, polledDevice{fleet.DeviceID(id, sensor.key()), sensor.series})
	}
	return devices, nil
}

// addSource adds a source at the gateway's site, and returns its ID.
func (t *tour) addSource(ctx context.Context, gateway tourMachine, kind, name, target string, flags ...string) (string, error) {
	add := []string{
		"sources", "add", kind, name, target, "--customer", gateway.customer, "--site", gateway.site,
		"--tag", simulatedTag, "--tag", generatedTag, "--every", "10s",
	}
	if err := t.founder.verb(ctx, nil, slices.Concat(add, flags)...); err != nil {
		return "", err
	}
	local := t.founder.client()
	defer local.Close()
	list, err := local.Sources.List(ctx, &agentlessv1.ListRequest{Name: name})
	if err != nil {
		return "", fmt.Errorf("look up the source %s: %w", name, err)
	}
	return list.GetSources()[0].GetSource().GetId(), nil
}
