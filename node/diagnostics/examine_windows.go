package diagnostics

import "golang.org/x/sys/windows"

// The Windows wording of the hints and details that Examine puts into its findings.
const (
	diskCheckTool    = "chkdsk"
	setMTUCommand    = `netsh interface ipv4 set subinterface "%s" mtu=%d`
	portOwnerCommand = "netstat -ano | findstr :%d"
	otherPortHint    = "another listen: address; netsh interface ipv4 show excludedportrange tcp lists the ports that Windows reserves"
	userspaceReason  = "the only mode on Windows"
)

// checkTerminals checks whether this version of Windows has pseudo consoles for shell sessions.
func checkTerminals() Finding {
	if windows.NewLazySystemDLL("kernel32.dll").NewProc("CreatePseudoConsole").Find() != nil {
		return okFinding("terminals", "commands only: terminals need Windows 10 1809, Windows Server 2019 or newer")
	}
	return okFinding("terminals", "pseudo consoles are available")
}
