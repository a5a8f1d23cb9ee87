package main

import (
	"flag"
	"fmt"
	"io"
	"net/http/httptest"
	"os"

	"warren/internal/testing/proxmoxtest"
)

func main() {
	mac := flag.String("mac", "BC:24:11:00:00:64", "the MAC address of web")
	uuid := flag.String("uuid", "7c1e5a52-3d0b-4f6e-8a19-000000000100", "the SMBIOS UUID of web")
	flag.Parse()

	server := httptest.NewServer(proxmoxtest.New(
		proxmoxtest.Guest{ID: 100, Name: "web", Address: "192.0.2.10", Config: map[string]string{"tags": "prod", "net0": "virtio=" + *mac, "smbios1": "uuid=" + *uuid}},
		proxmoxtest.Guest{ID: 101, Name: "db", Status: "stopped"},
		proxmoxtest.Guest{ID: 200, Name: "cache", Container: true, Address: "192.0.2.20"},
	))
	defer server.Close()

	fmt.Println(server.URL, proxmoxtest.Token)
	_, _ = io.Copy(io.Discard, os.Stdin) // an error ends it too
}
