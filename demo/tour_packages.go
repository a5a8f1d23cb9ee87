package demo

import (
	"fmt"
	"os"
	"path/filepath"
)

// simulatedPackage is the only package that apt knows in the tour. It takes a version.
const simulatedPackage = `Package: simulated-package
Version: %s
Architecture: all
Filename: simulated-package.deb
Size: 1
`

// simulatedSources has a security suite, without which the number of security updates is unknown.
const simulatedSources = `deb [arch=all trusted=yes] file:/simulated stable main
deb [arch=all trusted=yes] file:/simulated stable-security main
`

// The suites from which the one update can come.
const mainSuite, securitySuite = "stable", "stable-security"

// simulateApt writes a configuration and package lists with which apt finds one update in a suite, and
// returns the setting that leads a node to them. With this computer's real lists, every node
// would take a processor for seconds, and report the same missing updates.
func simulateApt(dir, suite string) (env string, err error) {
	if err := os.MkdirAll(filepath.Join(dir, "lists"), 0o700); err != nil {
		return "", err
	}
	config := fmt.Sprintf(`Dir::Etc::SourceList "%[1]s/sources.list";
Dir::Etc::SourceParts "/dev/null";
Dir::State::lists "%[1]s/lists";
Dir::State::status "%[1]s/status";
Dir::Cache::pkgcache "";
Dir::Cache::srcpkgcache "";
`, dir)
	listOf := func(suite string) string { return "lists/_simulated_dists_" + suite + "_main_binary-all_Packages" }
	files := map[string]string{
		"apt.conf":            config,
		"sources.list":        simulatedSources,
		"status":              fmt.Sprintf(simulatedPackage, "1.0") + "Status: install ok installed\n",
		listOf(mainSuite):     "",
		listOf(securitySuite): "",
	}
	files[listOf(suite)] = fmt.Sprintf(simulatedPackage, "1.1")
	files["lists/_simulated_dists_"+securitySuite+"_Release"] = "Origin: Debian\nLabel: Debian-Security\nSuite: " + securitySuite + "\n"

	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	return "APT_CONFIG=" + filepath.Join(dir, "apt.conf"), nil
}
