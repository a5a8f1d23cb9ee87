//go:build windows

// Command broken is a fake warren.exe that says its version, but is no node. As a service
// it crashes, or while there is a file C:\hang it does nothing, not even stop.
package main

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/windows/svc"
)

var version string

type service struct{}

func (service) Execute(_ []string, requests <-chan svc.ChangeRequest, status chan<- svc.Status) (bool, uint32) {
	status <- svc.Status{State: svc.Running, Accepts: svc.AcceptStop}
	if log, err := os.OpenFile(`C:\ProgramData\warren\logs\warren.log`, os.O_WRONLY|os.O_APPEND, 0); err == nil {
		fmt.Fprintln(log, "the broken version has started")
	}
	if _, err := os.Stat(`C:\hang`); err == nil {
		for range requests {
		}
	}
	time.Sleep(time.Second)
	panic("broken")
}

func main() {
	if os.Args[len(os.Args)-1] == "--format" {
		fmt.Println(1000) // newer than any mesh's
		return
	}
	if os.Args[1] == "version" {
		fmt.Printf("{\"version\": %q}\n", version)
		return
	}
	_ = svc.Run("warren", service{})
}
