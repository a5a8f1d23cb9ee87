package simdevice

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/bench/benchmesh"
	"warren/fleet"
	"warren/fleet/outbox"
	"warren/fleet/series"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/controller"
)

// A small server has about so many of each.
const (
	packages  = 400
	services  = 60
	listeners = 8
	accounts  = 4
)

// report runs the member's outbox until ctx ends. Like a device, it queues its inventory and
// its packages once after each start, and a reading each minute.
func (m *member) report(ctx context.Context, controllers []identity.NodeID) {
	box := outbox.Open(outbox.Config{Dir: m.files.Dir().Fleet("outbox"), Lanes: []outbox.Lane{
		{Name: fleet.Samples, MaxEntries: 10_000, MaxBytes: 32 << 20},
		{Name: fleet.Inventory, MaxEntries: 1, MaxBytes: outbox.MaxEntry},
		{Name: fleet.Packages, MaxEntries: 1, MaxBytes: outbox.MaxEntry},
	}})
	var sending sync.WaitGroup
	defer sending.Wait()
	for _, id := range controllers {
		to := noting{controller.Client(m.way(id), fleetv1connect.NewDeliveryServiceClient), m}
		sending.Go(func() { _ = box.Send(ctx, to) }) // ends with ctx alone
	}
	put := func(lane fleet.Lane, message proto.Message) {
		body, _ := proto.Marshal(message) // made below
		_ = box.Put(lane, body)           // the lane exists, and the entry is small
	}
	put(fleet.Inventory, m.inventory())
	put(fleet.Packages, m.packages())
	for pause := time.Second; retry.Pause(ctx, pause); {
		var reading []fleet.Sample
		for _, metric := range benchmesh.HealthyMetrics() {
			reading = append(reading, benchmesh.Simulate(metric, time.Now()))
		}
		_ = box.Put(fleet.Samples, series.Encode(reading))
		// The machines of a real fleet have started at all seconds of the minute.
		if pause == time.Second {
			pause += time.Millisecond + rand.N(time.Minute)
		} else {
			pause = time.Minute
		}
	}
}

// noting notes that a controller has taken a reading.
type noting struct {
	fleetv1connect.DeliveryServiceClient
	member *member
}

func (n noting) Deliver(ctx context.Context, b *fleetv1.Batch) (*fleetv1.Receipt, error) {
	receipt, err := n.DeliveryServiceClient.Deliver(ctx, b)
	if err == nil && b.GetLane() == string(fleet.Samples) && len(b.GetEntries()) > 0 {
		n.member.set(func() { n.member.delivered = true })
	}
	return receipt, err
}

func (m *member) inventory() *fleetv1.Inventory {
	inv := &fleetv1.Inventory{
		AgentVersion: "simulated", Hostname: m.name, BootTime: time.Now().UnixMilli(), PackageCount: packages,
		Os: &fleetv1.OperatingSystem{
			Name: "debian", Version: fmt.Sprint("12.", m.number%9), PrettyName: "Debian GNU/Linux 12 (bookworm)", Kernel: "6.1.0-28-amd64", Arch: "amd64",
		},
		Hardware: &fleetv1.Hardware{
			Vendor: "Example", Model: fmt.Sprint("Server ", m.number%12), Serial: m.id.Short(), Firmware: "1.14.0",
			Cpu: "Example processor at 2.40 GHz", Cores: 4, MemoryBytes: 16 << 30, Chassis: "server",
		},
		Disks:       []*fleetv1.Disk{{Name: "sda", Model: "Example SSD", Serial: m.id.Short(), SizeBytes: 512 << 30}},
		Filesystems: []*fleetv1.Filesystem{{Mount: "/", Device: "/dev/sda1", Type: "ext4", SizeBytes: 500 << 30, FreeBytes: 300 << 30}},
		Interfaces: []*fleetv1.NetworkInterface{{
			Name: "eth0", Mac: fmt.Sprintf("02:00:00:00:%02x:%02x", m.id[0], m.id[1]), Up: true, Addresses: []string{fmt.Sprintf("192.0.2.%d/24", 1+m.number%250)},
		}},
		Updates: &fleetv1.Updates{ListsTime: time.Now().UnixMilli()},
	}
	for i := range services {
		inv.Services = append(inv.Services, &fleetv1.SystemService{Name: fmt.Sprint("example-service-", i), State: "running"})
	}
	for i := range uint32(listeners) {
		inv.Listeners = append(inv.Listeners, &fleetv1.Listener{Protocol: "tcp", Address: "0.0.0.0", Port: 8000 + i, Program: "example"})
	}
	for i := range uint32(accounts) {
		inv.Accounts = append(inv.Accounts, &fleetv1.Account{Name: fmt.Sprint("user", i), Uid: 1000 + i, Shell: "/bin/bash"})
	}
	return inv
}

// ReportPackages has the members that start from now on report other packages, by their number.
func (c *Crowd) ReportPackages(list func(number int) *fleetv1.PackageList) { c.shared.packages = list }

func (m *member) packages() *fleetv1.PackageList {
	if m.shared.packages != nil {
		return m.shared.packages(m.number)
	}

	list := &fleetv1.PackageList{}
	for i := range packages {
		list.Packages = append(list.Packages, &fleetv1.InstalledPackage{
			Name: fmt.Sprintf("libexample%03d", i), Version: fmt.Sprintf("%d.%d-1+deb12u%d", i%7, i%31, m.number%3),
		})
	}
	return list
}
