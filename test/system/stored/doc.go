// Package stored opens directories and backups that the commits of all formats have written, and lets their work go on.
// README.md says what they hold, and how a release adds its own.
package stored
