// Package com calls the COM automation objects of Windows, and queries WMI through them. It is the
// one place where the fleet's packages set COM up.
//
// A COM call blocks for as long as the object takes, and cannot be cancelled. WithTimeout stops
// waiting for such a call. It is the only function that the package has on other systems.
package com
