package diagnostics

import "golang.org/x/sys/windows"

// Parts of findings that differ between systems.
const (
	diskCheck   = "chkdsk"
	setMTU      = `netsh interface ipv4 set subinterface "%s" mtu=%d`
	portUser    = "netstat -ano | findstr :%d"
	otherPort   = "another listen: address; netsh interface ipv4 show excludedportrange tcp lists the ports that Windows reserves"
	noInterface = "the only mode on Windows"
)

func terminals() Finding {
	if windows.NewLazySystemDLL("kernel32.dll").NewProc("CreatePseudoConsole").Find() != nil {
		return good("terminals", "commands only: terminals need Windows 10 1809, Windows Server 2019 or newer")
	}
	return good("terminals", "pseudo consoles are available")
}
