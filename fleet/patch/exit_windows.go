package patch

// The first group are exit codes of Windows Installer, which other installers and Chocolatey use
// too. The second group are exit codes of winget, from its AppInstallerErrors.h.
const (
	anotherInstallation = 1618
	restartBegun        = 1641
	restartNeeded       = 3010

	wingetNoInstaller         = 0x8A150010
	wingetNotFound            = 0x8A150014
	wingetNoUpgrade           = 0x8A15002B
	wingetInstalled           = 0x8A150061
	wingetAnotherInstallation = 0x8A150102
	wingetRestartNeeded       = 0x8A150109
	wingetRestartBegun        = 0x8A15010B
)

// explainExitCode returns what the exit code of a failure means, and what to do about it.
func explainExitCode(code uint32) string {
	switch code {
	case 1603:
		return "the installation has failed and was undone; its output may say why"
	case 1612:
		return "the MSI that it was installed from is missing; install that again first"
	case 1619, 1620:
		return "the file cannot be opened as an MSI; copy it again"
	case 1625:
		return "a policy of this machine forbids it; ask whoever sets the policies"
	case 1633:
		return "the MSI is for another kind of processor; take the one for x64"
	case 1638:
		return "another version is installed; remove that first"
	case 350, 1604, 0x8A15010A:
		return "the machine has to restart first; warren reboot does that"
	case wingetNoInstaller:
		return "it has no installer for all users of this machine; install its MSI"
	case wingetNotFound:
		return "winget has no package of this ID; IDs such as Mozilla.Firefox are case-sensitive"
	case wingetNoUpgrade, 0x8A15008E, 0x8A150114:
		return "winget's newer version does not fit the installed one; remove and install the program, or leave it out with --hold"
	case 0x8A150011:
		return "the download does not have the hash that winget knows; try again in a few days"
	case 0x8A150101, 0x8A150103, 0x8A150111:
		return "the program is in use; run the job again when it is closed"
	case 0xC0000135:
		return "a DLL is missing; winget needs Microsoft's package VCLibs, so install that or the Visual C++ Redistributable"
	}
	return "its output may say why"
}
