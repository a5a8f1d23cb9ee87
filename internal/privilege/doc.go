// Package privilege enables the privileges that Windows gives to SYSTEM and to administrators, but
// leaves disabled. The package is empty on other systems.
package privilege
