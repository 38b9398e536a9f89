package civil

import (
	"syscall"
	"unsafe"
)

// windowsZone returns the IANA name of the zone that Windows is set to, or "" if it is unknown.
func windowsZone() string {
	var info struct { // DYNAMIC_TIME_ZONE_INFORMATION
		_   syscall.Timezoneinformation
		key [128]uint16
		_   bool
	}
	get := syscall.NewLazyDLL("kernel32.dll").NewProc("GetDynamicTimeZoneInformation")
	_, _, _ = get.Call(uintptr(unsafe.Pointer(&info))) // a failure leaves the key empty
	return windowsZones()[syscall.UTF16ToString(info.key[:])]
}
