package inventory

import (
	"fmt"
	"strings"
	"testing"

	"warren/fleet/posture"
)

func TestVirusFindingsNeedAScan(t *testing.T) {
	f := newFakeMachine(t)
	f.programs["clamscan"] = "exit 2"
	f.write(clamSignatures+"/daily.cld", fmt.Sprintf("%-600s", fmt.Sprint("ClamAV-VDB::27000:1:90:X:X:me:", f.now.Unix())))
	f.start()
	f.expectCheck(posture.VirusFindings, checkUnknown, "logged nothing")
	f.expectCheck(posture.VirusSignatures, checkPasses, "")
	f.write("/var/log/clamav/scan.log", "Infected files: 0\n")
	f.after(checkInterval)
	f.expectCheck(posture.VirusFindings, checkPasses, "")
	f.after(maxScanAge)
	f.expectCheck(posture.VirusFindings, checkUnknown, "logged nothing")
	f.write("/var/log/clamav/scan.log", "/bin/sh: Test FOUND\n"+strings.Repeat("/bin/ls: OK\n", clamTailBytes/10))
	f.after(checkInterval)
	f.expectCheck(posture.VirusFindings, checkUnknown, "only the last 8 MiB of scan.log")
}
