package main

import (
	"encoding/json"
	"testing"
	"time"
)

func TestLabVerdicts(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		cells         cells
		figures, want string
	}{
		{faster("a", "b", "scp", "MB/s", 0.9), `{"a": [1, 90, 95], "b": [100]}`, "met: 0.90"},
		{faster("a", "b", "scp", "MB/s", 1), `{"a": [50], "b": [100]}`, "**missed**: 0.50, 0.50 of the target"},
		{faster("a", "b", "scp", "MB/s", noTarget), `{"a": [50], "b": [100]}`, "reported: 0.50"},
		{sooner("a", "b", "ssh", 0.5, 1.2), `{"a": [1, 1, 9], "b": [2]}`, "met: 0.50"},
		{sooner("a", "b", "ssh", 0.99, 1.5), `{"a": [1, 1, 9], "b": [2]}`, "**missed**: 4.50, 3.0 times the target"},
		{lossyEcho, `{"warren": [101, 101, 220], "ssh": [300], "ping": [100, 100, 200]}`, "**missed**: RTT + 120.0 ms, 2.0 times the target"},
		{under("a", 1, 5*time.Second), `{"a": [1000, 1000, 6000]}`, "**missed**: 1.20, 1.2 times the target"},
		{subnetRows("from", "_down")[1].cells, `{"kernel": [1], "tailscale": [1], "kernel_down": [3], "tailscale_down": [2]}`, "met: 1.50"},
		{clientMemory("a", "b"), `{"a": 150}`, "**missed**: 150 MB, 1.5 times the target"},
		{besideSSH("print", 0.5, 1.5), `{"warren_print": [6000], "ssh_print": [2000]}`, "**missed**: 3.00, 2.0 times the target"},
		{badLinkEcho, `{"warren_key": [190], "ssh_key": [500], "mosh_key": [170]}`, "**missed**: RTT + 40 ms, 2.0 times the target"},
		{downloadShare("bbr"), `{"bbr": [0.5]}`, "met: 0.50"},
		{terminalMemory, `{"each_mb": 8}`, "**missed**: 8.00 MB, 2.0 times the target"},
		{leftBehind, `{"processes": 0, "descriptors": 0, "ptys": 0}`, "met"},
		{leftBehind, `{"processes": 0, "descriptors": 1, "ptys": 0}`, "**missed**"},
	} {
		var f figures
		if err := json.Unmarshal([]byte(tt.figures), &f); err != nil {
			t.Fatal(err)
		}
		if got, ok := tt.cells(f); !ok || got.verdict != tt.want {
			t.Errorf("%s: %q, %v, want %q", tt.figures, got.verdict, ok, tt.want)
		}
		if got, ok := tt.cells(nil); ok {
			t.Errorf("a scenario without figures gives the row %q", got)
		}
	}
}
