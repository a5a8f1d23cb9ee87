package cloud_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"warren/fleet/series"
	"warren/programs/poller/internal/cloud"
)

func TestExposedPortsAreSeriesOnlyWhereTheyAreKnown(t *testing.T) {
	tooMany := []string{"all"}
	for port := range 1000 {
		tooMany = append(tooMany, fmt.Sprint("udp/", 20_000+port))
	}
	for want, ports := range map[string][]string{
		"":  nil,
		"0": {"tcp/80", "tcp/443", "tcp/8000-8100", "udp/22", "udp/500-600", "icmp", "protocol 50"},
		"all, tcp/0-65535, tcp/22, tcp/5000-5500, 4": {"tcp/22", "tcp/443", "tcp/5000-5500", "tcp/0-65535", "all"},
		"all": tooMany,
	} {
		i := vm("a", cloud.Running)
		i.OpenPorts = ports
		_, a := open(t, nil, i)
		a.ExpectOnline()

		var got []string
		values := a.Machine("a").Values
		for _, name := range slices.Sorted(maps.Keys(values)) {
			if port, ok := strings.CutPrefix(name, series.PortExposed+" "); ok {
				got = append(got, port)
			} else if name == series.PortsExposed {
				got = append(got, fmt.Sprint(values[name]))
			}
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
