//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"warren/bench/benchmesh"
	"warren/test/harness"
)

const nebulaConfig = `pki: {ca: %[1]s/ca.crt, cert: %[1]s/%[2]s.crt, key: %[1]s/%[2]s.key}
static_host_map: {"10.99.0.1": ["127.0.0.1:4242"]}
lighthouse: %[3]s
listen: {host: 127.0.0.1, port: %[4]d}
punchy: {punch: true}
tun: {dev: %[2]s}
firewall: {outbound: [{port: any, proto: any, host: any}], inbound: [{port: any, proto: any, host: any}]}
`

// startNebula starts a lighthouse and so many nodes, and waits until each has a tunnel to the
// lighthouse. It makes interfaces, so it belongs in the benchmark's own namespace.
func (m *mesh) startNebula(ctx context.Context, nodes int) error {
	cert := func(args ...string) error {
		cmd := exec.CommandContext(ctx, "nebula-cert", args...)
		cmd.Dir = m.dir
		return harness.RunJSON(cmd, nil)
	}
	if err := cert("ca", "-name", "scale"); err != nil {
		return err
	}
	for i := range nodes + 1 {
		name := fmt.Sprint("nebula", i)
		host := i + 1
		n := &node{name: name, dir: filepath.Join(m.dir, name), group: nebulaGroup}
		config := n.dir + ".yml"
		lighthouse := `{hosts: ["10.99.0.1"]}`
		if i == 0 {
			lighthouse = "{am_lighthouse: true}"
			n.group = 0
		}
		if err := cert("sign", "-name", name, "-ip", fmt.Sprintf("10.99.%d.%d/16", host>>8, host&0xff)); err != nil {
			return err
		}
		if err := os.WriteFile(config, fmt.Appendf(nil, nebulaConfig, m.dir, name, lighthouse, 4242+i), 0o600); err != nil {
			return err
		}
		m.nebula = append(m.nebula, n)

		cmd := exec.CommandContext(ctx, "nebula", "-config", config)
		n.prepareProcess(cmd)
		process, err := harness.Start(cmd)
		if err != nil {
			return err
		}
		n.process = process

		err = benchmesh.Within(ctx, timeout/10, func() error {
			if log := process.Output(); i > 0 && !strings.Contains(log, "Handshake message received") {
				return fmt.Errorf("%s has no tunnel to its lighthouse: %s", name, log)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
