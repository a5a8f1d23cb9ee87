package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"warren/bench/benchmesh"
	"warren/internal/retry"
)

const blackboxConfig = `modules:
  ping: {prober: icmp, icmp: {preferred_ip_protocol: ip4}}
  tcp: {prober: tcp, tcp: {preferred_ip_protocol: ip4}}
  http: {prober: http, http: {preferred_ip_protocol: ip4}}
  https: {prober: http, http: {preferred_ip_protocol: ip4, tls_config: {ca_file: cert.pem, server_name: ` + serverName + `}}}
  dns: {prober: dns, dns: {preferred_ip_protocol: ip4, query_name: ` + serverName + `, query_type: A}}
`

// snmpConfig is the module if_mib of the exporter's example, which Debian cannot ship generated:
// both tables of interfaces, with three names as labels.
func snmpConfig() string {
	const ifEntry, ifXEntry = "1.3.6.1.2.1.2.2.1.", "1.3.6.1.2.1.31.1.1.1."
	config := "if_mib:\n  auth: {community: " + community + "}\n  walk: [1.3.6.1.2.1.2, 1.3.6.1.2.1.31.1.1]\n  get: [1.3.6.1.2.1.1.3.0]\n  metrics:\n" +
		"  - {name: sysUpTime, oid: 1.3.6.1.2.1.1.3, type: gauge}\n"
	lookups := fmt.Sprintf("{labels: [ifIndex], labelname: ifAlias, oid: %s18, type: DisplayString}, {labels: [ifIndex], labelname: ifDescr, oid: %s2, type: DisplayString}, "+
		"{labels: [ifIndex], labelname: ifName, oid: %[1]s1, type: DisplayString}", ifXEntry, ifEntry)
	for entry, columns := range map[string]string{
		ifEntry: "Index - Type Mtu Speed - AdminStatus OperStatus LastChange InOctets InUcastPkts InNUcastPkts InDiscards InErrors InUnknownProtos " +
			"OutOctets OutUcastPkts OutNUcastPkts OutDiscards OutErrors OutQLen",
		ifXEntry: "- InMulticastPkts InBroadcastPkts OutMulticastPkts OutBroadcastPkts HCInOctets HCInUcastPkts HCInMulticastPkts HCInBroadcastPkts " +
			"HCOutOctets HCOutUcastPkts HCOutMulticastPkts HCOutBroadcastPkts LinkUpDownTrapEnable HighSpeed PromiscuousMode ConnectorPresent - CounterDiscontinuityTime",
	} {
		for i, column := range strings.Fields(columns) {
			if column != "-" {
				config += fmt.Sprintf("  - {name: if%s, oid: %s%d, type: gauge, indexes: [{labelname: ifIndex, type: gauge}], lookups: [%s]}\n", column, entry, i+1, lookups)
			}
		}
	}
	return config
}

// exporter is one of Debian's, with what scrapes it.
type exporter struct {
	name string
	pid  int
	// scrapes counts those whose page had what a good one has.
	scrapes atomic.Int64
}

// startExporter runs one, and scrapes each of its paths once in each interval until ctx ends.
func (b *bench) startExporter(ctx context.Context, running *sync.WaitGroup, name, address, config string, paths []string, good string) (*exporter, error) {
	if err := os.WriteFile(filepath.Join(b.dir, name+".yml"), []byte(config), 0o600); err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, name, "--config.file="+name+".yml", "--web.listen-address="+address)
	cmd.Dir = b.dir
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	running.Go(func() { _ = cmd.Wait() }) // ctx ends it
	e := &exporter{name: name, pid: cmd.Process.Pid}
	client := &http.Client{Transport: &http.Transport{}, Timeout: b.every}
	scrape := func(path string) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
		if err != nil {
			return err
		}
		answer, err := client.Do(request)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if page, _ := io.ReadAll(answer.Body); !bytes.Contains(page, []byte(good)) {
			return fmt.Errorf("%s answers %s with %.300q", name, path, page)
		}
		e.scrapes.Add(1)
		return nil
	}
	for _, path := range paths[:min(len(paths), len(probeKinds()))] {
		if err := benchmesh.Within(ctx, benchmesh.StopTime, func() error { return scrape(path) }); err != nil {
			return nil, err
		}
	}
	running.Go(func() {
		for i, began := 0, time.Now(); retry.Pause(ctx, time.Until(began.Add(b.every*time.Duration(i)/time.Duration(len(paths))))); i++ {
			running.Go(func() { _ = scrape(paths[i%len(paths)]) }) // a failure shows in the count
		}
	})
	return e, nil
}

func (b *bench) startExporters(ctx context.Context, running *sync.WaitGroup) (err error) {
	var switches, probes []string
	for n := range b.switches {
		switches = append(switches, "/snmp?module=if_mib&target="+host(n))
	}
	for n := range b.probes {
		module, target, _ := probe(n)
		probes = append(probes, "/probe?module="+module+"&target="+target)
	}
	if b.snmpExporter, err = b.startExporter(ctx, running, "prometheus-snmp-exporter", "127.0.0.1:9116", snmpConfig(), switches, "\nifHCInOctets{"); err != nil {
		return err
	}
	b.blackbox, err = b.startExporter(ctx, running, "prometheus-blackbox-exporter", "127.0.0.1:9115", blackboxConfig, probes, "\nprobe_success 1")
	return err
}
