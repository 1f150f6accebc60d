/*
 * The log of a console. The input is read as a node's output, whose lines must not depend on how it is cut into records, and
 * as the files of logs, in both folders and rotated. Every line must be printable and within its limit.
 */
#include "config.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/hash.h"
#include "base/mem.h"
#include "consolelog/log_reader.h"
#include "tests/fuzz/fuzz.h"

static void require_printable(const char *text, size_t max)
{
	CLEANUP(freep) char *copy = xstrdup(text);

	log_lines_sanitize(copy, strlen(copy));
	require(strlen(text) <= max && strcmp(copy, text) == 0);
}

static void on_line(int64_t at UNUSED, const char *text, void *arg)
{
	struct hash_key *sum = arg;

	require_printable(text, LOG_LINE_BYTES + 3);
	sum->k0 = hash_bytes(sum, text, strlen(text));
}

static uint64_t hash_lines(const uint8_t *data, size_t size, size_t step)
{
	struct hash_key sum = {0};
	struct log_lines lines = {.row = {.emit = on_line, .arg = &sum}};

	for (size_t i = 0; i < size; i += step)
		log_lines_add(&lines, 0, (const char *)data + i, step);
	log_lines_flush(&lines);
	return sum.k0;
}

static void read_logs(const char *top, int64_t lines)
{
	struct log_folder folder = {.path = file_join(top, "a"), .former = file_join(top, "b")};
	char message[2 * LOG_MESSAGE_BYTES] = "";
	int64_t count = 0;
	FILE *out = tmpfile();

	if (!out)
		abort();
	log_read(&folder, &(struct log_query){.node = "n1", .lines = lines}, fileno(out));
	rewind(out);
	while (fgets(message, sizeof(message), out)) {
		message[strcspn(message, "\n")] = '\0';
		require_printable(message, LOG_MESSAGE_BYTES);
		count += *message == LOG_MESSAGE_LINE;
	}
	require(*message == LOG_MESSAGE_END && (!lines || count <= lines));
	fclose(out);
	log_folder_done(&folder);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const char *const folders[] = {"a", "a/consoles", "b", "b/consoles"};
	static const char *const files[] = {"a/consoles/n1.cbl.1", "a/consoles/n1.1",
		"a/consoles/n1.cbl", "a/consoles/n1", "b/consoles/n1.cbl", "b/consoles/n1"};
	const size_t part = size / ARRAY_SIZE(files);
	char top[] = "/tmp/fuzz_console.XXXXXX";
	CLEANUP(closep) int at = -1;

	require(hash_lines(data, size, 1) == hash_lines(data, size, size));
	if (!part)
		return 0;
	require(mkdtemp(top) != NULL);
	at = open(top, O_PATH | O_CLOEXEC);
	for (size_t i = 0; i < ARRAY_SIZE(folders); i++)
		require(mkdirat(at, folders[i], 0700) == 0);
	for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
		CLEANUP(closep) int fd = openat(at, files[i], O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

		require(file_write_all(fd, (const char *)data + i * part, part) == 0);
	}
	read_logs(top, 0);
	read_logs(top, 3);
	for (size_t i = 0; i < ARRAY_SIZE(files); i++)
		unlinkat(at, files[i], 0);
	for (size_t i = ARRAY_SIZE(folders); i > 0; i--)
		unlinkat(at, folders[i - 1], AT_REMOVEDIR);
	rmdir(top);
	return 0;
}
