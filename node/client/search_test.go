package client

import (
	"context"
	"net/http/httptest"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/internal/rpc"
	"warren/node/fault"
)

// fakeOlderNode knows one machine, and no SearchService.
type fakeOlderNode struct {
	warrenv1connect.UnimplementedNodeServiceHandler
}

func (fakeOlderNode) Devices(context.Context, *warrenv1.DevicesRequest) (*warrenv1.DevicesResponse, error) {
	return &warrenv1.DevicesResponse{Devices: []*warrenv1.Device{{Name: "cam", Site: "Bern"}}}, nil
}

func (fakeOlderNode) Device(context.Context, *warrenv1.DeviceRequest) (*warrenv1.DeviceResponse, error) {
	return &warrenv1.DeviceResponse{Device: &warrenv1.Device{Name: "cam"}}, nil
}

func TestOlderNodeStillListsMachines(t *testing.T) {
	t.Parallel()
	_, handler := rpc.Service(warrenv1connect.RegisterNodeServiceHandler).Handler(fakeOlderNode{})
	node := httptest.NewServer(handler)
	defer node.Close()
	c := newSearchClient(rpc.Client(node.Client(), node.URL, fault.Conversion()))
	if r, err := c.Search(t.Context(), &fleetv1.SearchRequest{}); len(r.GetHits()) != 1 {
		t.Errorf("list: %v, %v", r, err)
	}
	if r, err := c.Search(t.Context(), &fleetv1.SearchRequest{CountBy: "site"}); len(r.GetCounts()) != 1 {
		t.Errorf("count: %v, %v", r, err)
	}
	if _, err := c.Search(t.Context(), &fleetv1.SearchRequest{CountBy: "os.name"}); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("count by inventory: %v", err)
	}
	if r, err := c.Describe(t.Context(), &fleetv1.DescribeRequest{Device: "cam"}); r.GetHit().GetRecord().GetName() != "cam" {
		t.Errorf("describe: %v, %v", r, err)
	}
}
