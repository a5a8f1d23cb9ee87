package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/node/fault"
)

// The members that poll: only the switches, only the probes, and both.
const (
	snmpPoller  = "snmp"
	probePoller = "probes"
	fullPoller  = "both"
)

// probeKinds are the shares of the kinds among the probes.
func probeKinds() []string { return strings.Fields("ping tcp http https dns ping tcp http ping ping") }

// probe is the nth probe. Each host gets all kinds.
func probe(n int) (module, target string, hostNumber int) {
	module, hostNumber = probeKinds()[n%len(probeKinds())], n/len(probeKinds())
	target = host(hostNumber)
	switch module {
	case "tcp":
		target += ":80"
	case "http", "https":
		target = module + "://" + target
	}
	return module, target, hostNumber
}

// addSources calls each POLLER-FATE-KIND-NUMBER, where the fate is "lives" or "dies".
func (b *bench) addSources(ctx context.Context) error {
	ca, err := os.ReadFile(filepath.Join(b.dir, "cert.pem"))
	if err != nil {
		return err
	}
	options := map[string]map[string]string{"https": {"ca": string(ca), "server-name": serverName}, "dns": {"query": serverName}}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(4)
	add := func(poller string, n int, module, target string, hostNumber int) {
		name := fmt.Sprintf("%s-%s-%s-%d", poller, map[bool]string{false: "lives", true: "dies"}[dies(hostNumber)], module, n)
		g.Go(func() error {
			return b.add(ctx, &agentlessv1.Source{
				Name: name, Kind: strings.Replace(module, "https", "http", 1), Target: target, Pollers: []string{poller}, Options: options[module],
			}, b.every)
		})
	}
	for n := range b.switches {
		add(snmpPoller, n, "snmp", host(n), n)
		add(fullPoller, n, "snmp", host(n), n)
	}
	for n := range b.probes {
		module, target, hostNumber := probe(n)
		add(probePoller, n, module, target, hostNumber)
		add(fullPoller, n, module, target, hostNumber)
	}
	return g.Wait()
}

func (b *bench) add(ctx context.Context, s *agentlessv1.Source, every time.Duration) error {
	s.EveryMs = uint32(every.Milliseconds())
	request := &agentlessv1.SaveRequest{Source: s}
	if s.GetKind() == "snmp" {
		request.Secret = []byte(community)
	}
	return slowly(ctx, func() error {
		// On a busy machine an attempt can succeed without saying so.
		if _, err := b.admin.Sources.Save(ctx, request); err != nil && fault.KindOf(err) != fault.Conflict {
			return fmt.Errorf("add the source %s: %w", s.GetName(), err)
		}
		return nil
	})
}

// sample is one poll, as the controllers have stored it.
type sample struct {
	at time.Time
	up bool
}

// polls returns the samples since a time, by the name of the source.
func (b *bench) polls(ctx context.Context, since time.Time) (map[string][]sample, error) {
	var answer struct {
		Result []struct {
			Metric map[string]string
			Values [][2]any
		}
	}
	if err := b.mesh.Ask(ctx, &answer, "query", fmt.Sprintf("warren_agentless_up[%.0fs]", time.Since(since).Seconds()+1)); err != nil {
		return nil, err
	}
	polls := map[string][]sample{}
	for _, s := range answer.Result {
		for _, v := range s.Values {
			seconds, _ := v[0].(float64)
			polls[s.Metric["device"]] = append(polls[s.Metric["device"]], sample{time.UnixMilli(int64(seconds * 1000)), v[1] == "1"})
		}
	}
	return polls, nil
}

// expect waits until a query has a result.
func (b *bench) expect(ctx context.Context, format string, args ...any) error {
	query := fmt.Sprintf(format, args...)
	return slowly(ctx, func() error {
		var answer struct{ Result []any }
		if err := b.mesh.Ask(ctx, &answer, "query", query); err != nil || len(answer.Result) > 0 {
			return err
		}
		return fmt.Errorf("%s finds nothing", query)
	})
}
