// Package privilege enables the privileges that Windows gives to SYSTEM and to administrators, but
// leaves disabled. It has nothing on other systems.
package privilege
