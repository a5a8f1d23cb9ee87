package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"

	"tailscale.com/derp/derpserver"
	"tailscale.com/net/stunserver"
	"tailscale.com/tailcfg"
	"tailscale.com/tstest/integration/testcontrol"
	"tailscale.com/types/key"
	"tailscale.com/types/logger"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: control ADDRESS")
		os.Exit(2)
	}
	fmt.Fprintln(os.Stderr, "control:", serve(os.Args[1]))
	os.Exit(1)
}

func serve(address string) error {
	listener, err := net.Listen("tcp", address+":443")
	if err != nil {
		return err
	}
	relay := derpserver.Handler(derpserver.New(key.NewNode(), logger.Discard))
	(&httptest.Server{Listener: listener, Config: &http.Server{Handler: relay}}).StartTLS()

	control := &testcontrol.Server{
		Logf: logger.Discard, ExplicitBaseURL: "http://" + address, AllOnline: true,
		DERPMap: &tailcfg.DERPMap{OmitDefaultRegions: true, Regions: map[int]*tailcfg.DERPRegion{1: {
			RegionID: 1, RegionCode: "lab",
			Nodes: []*tailcfg.DERPNode{{Name: "lab", RegionID: 1, HostName: address, IPv4: address, IPv6: "none", InsecureForTests: true}},
		}}},
	}
	control.HoldMapRequest = func(r *tailcfg.MapRequest) func() {
		if r.Hostinfo != nil {
			control.SetSubnetRoutes(r.NodeKey, r.Hostinfo.RoutableIPs)
		}
		return nil
	}
	ended := make(chan error, 2)
	go func() { ended <- stunserver.New(context.Background()).ListenAndServe(address + ":3478") }()
	go func() { ended <- http.ListenAndServe(address+":80", control) }()
	return <-ended
}
