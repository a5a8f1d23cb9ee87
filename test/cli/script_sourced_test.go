//go:build linux || darwin

package cli

import (
	"context"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"warren/internal/simulated"
	"warren/internal/testing/mqtttest"
	"warren/internal/testing/proxmoxtest"
)

// sourced is what the sources of a script poll.
type sourced struct {
	sensors *simulated.Sensors
	count   int
	cluster *proxmoxtest.Server
}

// startBroker runs mosquitto at $BROKER, with sensors s00001 and so on. Each reports every
// second, or as often as 1,000 messages a second allow.
func startBroker(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) == 1, "broker COUNT")
	s := of(ts)
	broker := mqtttest.Start(s.t)
	var err error
	s.count, err = strconv.Atoi(args[0])
	ts.Check(err)
	s.sensors, err = simulated.New(broker.Client(s.t), s.count)
	ts.Check(err)
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { s.sensors.Run(ctx, max(time.Second, time.Duration(s.count)*time.Millisecond)) })
	ts.Defer(func() { stop(); running.Wait() })
	ts.Setenv("BROKER", broker.URL())
}

// changeSensor works on the sensors whose names match a regular expression:
//
//	sensor NAME asleep|awake|stubborn|obedient
//	sensor NAME interval N    it changes that setting by itself
//	sensor NAME sets N        waits until each has heard exactly so many settings
//	sensor NAME updates N     likewise, for updates
//	sensor NAME recount       counts the updates from 0 again
func changeSensor(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) == 2 || len(args) == 3, "sensor NAME HOW [N]")
	s, names := of(ts), compile(ts, args[0])
	n, _ := strconv.Atoi(args[len(args)-1])
	for i, end := 0, time.Now().Add(timeout); i < s.count; {
		heard := n
		s.sensors.With(simulated.Name(i), func(one *simulated.Sensor) {
			switch how := args[1]; {
			case !names.MatchString(one.Name):
			case how == "asleep" || how == "awake":
				one.Asleep = how == "asleep"
			case how == "stubborn" || how == "obedient":
				one.Stubborn = how == "stubborn"
			case how == "interval":
				one.Settings[how] = n
			case how == "recount":
				one.Updates = 0
			case how == "sets":
				heard = one.Sets
			case how == "updates":
				heard = one.Updates
			default:
				ts.Fatalf("a sensor cannot be %s", how)
			}
		})
		switch {
		case heard == n:
			i++
		case heard > n || time.Now().After(end):
			ts.Fatalf("%s has heard %d %s, want %d", simulated.Name(i), heard, args[1], n)
		default:
			time.Sleep(10 * time.Millisecond)
		}
	}
}

// proxmoxStandIn serves the machines web and db, which run, and spare, which does not. Its URL
// is $PROXMOX, and its token is in the file token. With an argument it compares the commands
// that it has been sent, joined by commas, with that regular expression. With two it
// changes the cluster; see changeCluster.
func proxmoxStandIn(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) <= 2, "proxmox [WANT | HOW NAME]")
	s := of(ts)
	if len(args) == 2 {
		changeCluster(ts, s.cluster, args[0], args[1])
		return
	}
	if len(args) == 1 {
		if got := strings.Join(s.cluster.Commands(), ", "); !compile(ts, args[0]).MatchString(got) {
			ts.Fatalf("the stand-in was sent %q, want %s", got, args[0])
		}
		return
	}
	s.cluster = proxmoxtest.Start(s.t, proxmoxtest.Guest{ID: 100, Name: "web"}, proxmoxtest.Guest{ID: 101, Name: "db"}, proxmoxtest.Guest{ID: 102, Name: "spare", Status: "stopped"})
	ts.Check(os.WriteFile(ts.MkAbs("token"), []byte(proxmoxtest.Token), 0o600))
	ts.Setenv("PROXMOX", s.cluster.URL)
}

// changeCluster changes the stand-in for Proxmox VE:
//
//	proxmox managed NAME   adds the machine 103, which high availability keeps running
//	proxmox offline NODE   cuts the node off
//	proxmox ignore METHOD  leaves the calls with that HTTP method without an answer
func changeCluster(ts *testscript.TestScript, cluster *proxmoxtest.Server, how, name string) {
	switch how {
	case "managed":
		cluster.Put(proxmoxtest.Guest{ID: 103, Name: name, HA: "started"})
	case "offline":
		cluster.SetOffline(name, true)
	case "ignore":
		cluster.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
			if r.Method != name {
				return false
			}
			_ = r.ParseForm() // until the body is read, the server does not notice that its client has gone
			<-r.Context().Done()
			return true
		})
	default:
		ts.Fatalf("the stand-in cannot be changed by %q", how)
	}
}
