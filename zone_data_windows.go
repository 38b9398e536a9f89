package chronos

// Windows has no IANA time-zone data, so no schedule with a zone would work there. Other systems do not
// get the import: it adds 0.4 MB, and would change time.Local where TZ names a zone that is not installed.
import _ "time/tzdata"
