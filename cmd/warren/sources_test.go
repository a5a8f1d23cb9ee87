package main

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestANarrowListOfSourcesKeepsItsTargetsWhole(t *testing.T) {
	got := sourcesTable([][]string{
		{"core-switch", "snmp", "10.1.0.2", "offline", "gw-1", "1", "timeout: wrong community, or the agent does not allow 10.1.0.1"},
		{"shop", "http", "https://shop.example.com/", "online", "gw-1", "1", ""},
	}, 80)
	want := []string{
		"NAME         KIND  TARGET                     STATE    POLLER  DEVICES",
		"core-switch  snmp  10.1.0.2                   offline  gw-1    1",
		"shop         http  https://shop.example.com/  online   gw-1    1",
		"",
		"core-switch: timeout: wrong community, or the agent does not allow 10.1.0.1",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
