// Package civil does the calendar arithmetic of schedules: dates, sets of days, days such as the last
// Friday of a month, and the offsets of time zones. It also finds the zone of this machine.
//
// Civil time is what the calendar and the clock on the wall show. It is counted in days or seconds
// since 1970-01-01, whatever the zone's offset: 01:00 on 2 January 1970 is second 90,000 everywhere.
// A [Period] has the offset that turns Unix time into civil time.
package civil
