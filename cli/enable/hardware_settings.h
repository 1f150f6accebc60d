/*
 * Edits the text of confluent's service.cfg, so that confluent listens on loopback and leaves port 13001 to the agent.
 * All other lines stay as they are; the replaced ones become comments, from which they are restored.
 */
#ifndef CLI_HARDWARE_SETTINGS_H
#define CLI_HARDWARE_SETTINGS_H

/* Both return a new text, and may be applied to their own result. */
char *hardware_settings_apply(const char *text, int port);
char *hardware_settings_undo(const char *text);

/* Returns the remedy for an option in confluent's folder whose path the drop-in would hide, or NULL. */
const char *hardware_settings_hidden(const char *folder);

#endif
