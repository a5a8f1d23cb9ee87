package action

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"warren/internal/testing/needtest"
)

func TestFindingsOfRealClamscanReachTheInventory(t *testing.T) {
	needtest.Programs(t, "clamscan")
	f := newFakeMachine(t)
	const marked = "harmless text that the test's signature matches"
	f.put("test.hsb", fmt.Sprintf("%x:%d:Test\n", sha256.Sum256([]byte(marked)), len(marked)))
	f.put("/home/ann/--remove", marked)
	f.put("/home/ann/clean", "text")
	f.put("/home2/a: b", marked)
	f.fails("ClamAV is not installed", "virus.scan")
	f.programs["clamscan"] = `exec clamscan -d test.hsb "$@"`
	findings := func(want uint32) {
		t.Helper()
		equal(t, f.Posture(t.Context()).GetVirusFindings(), want)
	}
	f.fails("invalid: ", "virus.scan", "--remove")
	f.fails("cannot scan /gone", "virus.scan", "/gone")

	f.fails("malware in 1 of 2 files", "virus.scan")
	equal(t, f.output.String(), f.hostPath("/home/ann/--remove")+": Test.UNOFFICIAL FOUND\n")
	f.fails("malware in 1 of 1 files", "virus.scan", "/home2")
	findings(2)

	f.put("/home/ann/--remove", "cleaned")
	f.does("virus.scan", "/home/")
	findings(1)

	f.programs["clamscan"] = `mkdir empty; exec clamscan -d empty "$@"`
	f.fails("could not scan everything", "virus.scan", "/home2")
	findings(1)
}
