"""Each table that the product keeps about confluent is compared with the confluent that CONFLUENT names.

A failure names what confluent has added. Add it to the product's table. If the product rightly does without it, add it
to `ignored` here, with the reason."""

import ast
import re
from typing import Callable, NamedTuple

import pytest

from harness.base.paths import TOP
from harness.confluent.real import CONFLUENT, shipped_unit, since, version
from harness.confluent.sources import (MODULES, assigned, c_matches, c_strings, calls, compared_with, definitions,
                                       first_arguments, items, literal, module, of_kind, package, parsed, program,
                                       strings)
from harness.member.agent import run_command

HARDWARE, RESOURCES = "agent/access/api/hardware.c", "agent/access/api/resources.c"
GREETING, MIRROR = "agent/helpers/bridge/greeting.c", "agent/helpers/bridge/mirror.c"
ATTRIBUTES = "agent/logic/expression/attributes.def"
ACCOUNT_RULES = "agent/logic/model/account_rules"
BOOT = "agent/monitoring/check/inspect_boot.c"
CONFIG = "config/configmanager"


class Table(NamedTuple):
    """`theirs` and `ours` return names. `ignored` has the reasons for names that only confluent has, each with a
    regular expression for these names."""

    theirs: Callable
    ours: Callable
    ignored: dict = {}


def strings_of(path, *starts):
    return lambda: [text for start in starts or [""] for text in c_strings(path, start)]


def shortened(names, prefixes):
    """Where a table of the product has prefixes, a name counts as the first of them that it begins with."""
    return [next(filter(name.startswith, prefixes), name) for name in names]


# ---- the API ----


def routes(tree=None, above=""):
    """The expression for each path below a node. A dictionary is a listing. Names with '_' are internal."""
    found = {}
    for name, value in items(tree or assigned(module("core"), "noderesources")).items():
        if not name.startswith("_"):
            found[above + name] = value
            found |= routes(value, f"{above}{name}/") if isinstance(value, ast.Dict) else {}
    return found


def their_listings():
    return [path for path, value in routes().items() if isinstance(value, ast.Dict)]


def their_routes_without_manager():
    """Confluent passes a request to the node's manager only if an attribute chooses the plugin."""
    fixed = [path for path, value in routes().items() if isinstance(value, ast.Call) and "handler" in strings(value)]
    return shortened([f"/{path}" for path in fixed], c_strings(HARDWARE, "managerless[] ="))


def our_routes_without_manager():
    served = [text.removeprefix("nodes/*") for text in c_strings(RESOURCES, "rows[] =")]
    return served + c_strings(HARDWARE, "managerless[] =")


def their_plugins_with_jobs():
    return [path.stem for path in (MODULES / "plugins").rglob("*.py") if "firmwaremanager" in ast.dump(parsed(path))]


def their_file_parameters():
    return strings(assigned(definitions(module("messages"))["InputFirmwareUpdate"], "self._filename"))


API = {
    "paths at the top": Table(
        lambda: compared_with(definitions(module("core"))["handle_path"], "pathcomponents[0]"),
        lambda: [text.split("/")[0] for text in c_strings(RESOURCES, "rows[] =") + c_strings(HARDWARE, "own[] =")]),
    "listings that ask no device": Table(
        their_listings, strings_of(HARDWARE, "listings[] ="),
        {"the member that is asked serves them": "attributes|deployment.*"}),
    "paths that need no manager": Table(
        their_routes_without_manager, our_routes_without_manager,
        {"it asks the BMC, which is the manager's job": "/inventory/firmware/redfish/all"}),
    "methods that need the manager": Table(
        lambda: strings(assigned(module("core"), "dispatch_plugins")),
        strings_of(HARDWARE, "managed_methods[] =", "*hardware_member_by_method("),
        {"it is a fixed handler, and no method": "remoteconfig"}),
    "methods that have jobs": Table(
        their_plugins_with_jobs, strings_of("agent/operations/command/jobs.c", "methods[] =")),
    "parameters that name a file": Table(
        their_file_parameters, strings_of("agent/access/api/file.c", "bool api_parameter_names_file(")),
    "controls of a console": Table(
        lambda: compared_with(definitions(module("sockapi"))["term_interact"], "data['operation']"),
        strings_of("agent/access/api/conn.c", "controls[] =")),
    "selectors for one discovered device": Table(
        lambda: strings(assigned(module("discovery/core"), "single_selectors")),
        lambda: [text.rstrip("/") for text in c_strings("cli/members/all_path.c", "all_path_parse(")]),
    "greetings": Table(
        lambda: [text for text in strings(module("sockapi")) if text.startswith("Confluent --")],
        strings_of("agent/lib/wire/envelope.h")),
}


@pytest.mark.real_confluent
def test_the_agent_lists_all_paths_that_confluent_lists(new_site):
    server = new_site().start(1).servers[0]
    groups = items(assigned(module("core"), "nodegroupresources"))
    below = {"/nodes/n1/": their_listings(), "/noderange/n1/": their_listings(), "/nodegroups/everything/": groups}
    theirs, ours = [], []
    for path in ["/", *below, *(f"{top}{rest}/" for top, rests in below.items() for rest in rests)]:
        for found, ask in ((theirs, server.ask), (ours, server.agent.request)):
            found += [path + frame["item"]["href"].rstrip("/") for frame in ask("retrieve", path) if "item" in frame]
    assert "/nodes/n1/power/state" in theirs
    assert_none_lacks("paths", theirs, ours)


@pytest.mark.real_confluent
@pytest.mark.parametrize("path, start", [
    (HARDWARE, "managerless[] ="), (HARDWARE, "deployment[] ="),
    ("agent/confluent/hardware/outcome_watch.c", "resources[] ="),
    ("agent/operations/command/jobs.c", "node_kinds[] =")])
def test_confluent_still_has_the_paths_that_the_agent_names(path, start):
    named = [text.strip("/") for text in c_strings(path, start) if " " not in text]
    assert named and not [text for text in named if not {text, f"deployment/{text}"} & routes().keys()]


# ---- commands ----


def options(tree):
    declared = calls(tree, "add_option", "add_argument")
    return [text for call in declared for text in strings(*call.args) if text.startswith("-")]


def replaced_programs():
    return c_matches("cli/nodes/programs.c", "programs[] =", r'\. name = "(\w+)"')


def our_options(*programs):
    """A name alone, and with each of its options."""
    found = []
    for name in programs:
        for line in run_command(name, "--words", socket="/nonexistent")[1].splitlines():
            command, *words = line.split()
            found += [command, *(f"{command} {word}" for word in words)]
    return found


def their_verbs():
    """Each verb has a parser in a variable of its own."""
    tree, found = program("collective"), []
    for node in of_kind(tree, ast.Assign):
        for verb in first_arguments(node.value, "add_parser"):
            parser = ast.unparse(node.targets[0])
            own = [call for call in calls(tree, "add_argument") if ast.unparse(call.func.value) == parser]
            found += [verb, *(f"{verb} {option}" for call in own for option in options(call))]
    return found


COMMANDS = {
    "options of the commands for nodes": Table(
        lambda: [f"{name} {option}" for name in replaced_programs() for option in options(program(name))],
        lambda: our_options(*replaced_programs())),
    "verbs and options of collective": Table(their_verbs, lambda: our_options("collective")),
}


# ---- the collective protocol ----


def their_requests_to_members():
    messages = [items(node).get("collective") for node in of_kind(package(), ast.Dict)]
    return strings(*(items(message)["operation"] for message in messages
                     if isinstance(message, ast.Dict) and "operation" in items(message)))


def their_first_frames():
    return compared_with(definitions(module("sockapi"))["sessionhdl"], "response")


PROTOCOL = {
    "calls to the leader": Table(
        lambda: first_arguments(package(), "exec_on_leader"),
        lambda: [f"_rpc_master_{text}" for text in c_strings("agent/helpers/bridge/translate.c", "calls[] =")],
        {"confluent must not change the members": "(add|del)_collective_member"}),
    "calls to followers": Table(
        lambda: first_arguments(package(), "exec_on_followers", "exec_on_followers_unconditional"),
        strings_of(MIRROR, "functions[MIRROR_AREAS]"),
        {"the bridge deletes and creates": "_rpc_rename_(nodes|nodegroups)"}),
    "requests to other members": Table(
        their_requests_to_members, strings_of(GREETING, "void greeting_answer(", "void greeting_on_readable("),
        {"only a leader sends it": "assimilate"}),
    "first frames of a member": Table(
        their_first_frames,
        lambda: [text.split("/")[0] for text in c_strings(GREETING, "void greeting_on_readable(")]),
    "operations of its collective command": Table(
        lambda: compared_with(definitions(module("collective/manager"))["handle_connection"], "operation"),
        strings_of("agent/operations/command/commands.c", "operations[] ="),
        {"only members send them": "assimilate|connect|enroll|getinfo"}),
}


@pytest.mark.real_confluent
def test_confluent_still_has_the_functions_that_the_bridge_and_the_inspection_call():
    called = {(CONFIG, name) for name in c_strings(MIRROR, "functions[MIRROR_AREAS]")}
    script, = c_strings("agent/monitoring/check/inspect_start.c", "script[] =")
    for alias, name in re.findall(r"\b(conf|auth|log|main)\.(\w+)(?![\w.])", script):
        called.add(("config/conf" if alias == "conf" else alias, name))
    assert ("auth", "check_for_yaml") in called
    assert not [(path, name) for path, name in sorted(called) if name not in definitions(module(path))]


# ---- the database ----


def their_attributes():
    return {name: items(row) for name, row in items(assigned(module("config/attributes"), "node")).items()}


def their_values():
    return [f"{name}={value}" for name, row in their_attributes().items()
            for column in ("validvalues", "validlist", "validlistkeys") if column in row
            for value in strings(row[column]) if value]


def our_attributes():
    """The columns of each row, by its name."""
    rows = c_matches(ATTRIBUTES, "", r'ATTRIBUTE \( "([^"]+)" , (\w+) , (\w+) , \w+ , \w+ , (?:NULL|"([^"]*)")')
    return {name: {"kind": kind, "where": where, "values": values.split()} for name, kind, where, values in rows}


def our_types():
    types = {"BOOLEAN": "bool", "LIST": "list", "INTEGER": "int"}
    return [f"{name}: {types.get(row['kind'], 'str')}" for name, row in our_attributes().items()]


def our_aliases():
    texts = c_strings("agent/logic/expression/attribute.c", "aliases[] =")
    return [f"{alias}={name}" for alias, name in zip(texts[::2], texts[1::2])]


def their_named_attributes():
    prefixes = tuple(first_arguments(definitions(module(CONFIG))["_get_valid_attrname"], "startswith"))
    return [name for name in their_attributes() if name.startswith(prefixes)]


def their_operators():
    kinds = [getattr(ast, key.attr) for key in assigned(module(CONFIG), "_supported_ops").keys]
    return [ast.unparse(ast.BinOp(ast.Name("a"), kind(), ast.Name("b"))).split()[1] for kind in kinds]


def their_dump_files():
    """Version 3 has the names in formatted strings, and version 4 in calls of a local function."""
    dump = definitions(module(CONFIG))["dump_db_to_directory"]
    formatted = [found[1] for text in strings(dump) if (found := re.fullmatch(r"(\w+)\.", text))]
    return [f"{name}.json" for name in formatted + first_arguments(dump, "writecfg")]


UNRELEASED = {"no release has them yet, and the agent learns them from its confluent":
              r"deployment\.(clear_storage(=all|=none)?|installedargs|kernelargs)"}
DATABASE = {
    "attributes": Table(their_attributes, our_attributes, UNRELEASED),
    "valid values": Table(
        their_values, lambda: [f"{name}={value}" for name, row in our_attributes().items() for value in row["values"]],
        UNRELEASED),
    "properties of attributes": Table(
        lambda: [name for row in their_attributes().values() for name in row],
        strings_of("agent/logic/expression/catalog_source.c"),
        {"the product has its own texts": "description", "version 3 misspells it, and so ignores it": "valid_values"}),
    "types of attributes": Table(
        lambda: [f"{name}: {ast.unparse(row['type'])}" for name, row in their_attributes().items() if "type" in row],
        our_types),
    "attributes with named forms": Table(
        their_named_attributes, lambda: [name for name, row in our_attributes().items() if row["where"] == "NAMED"]),
    "aliases of attributes": Table(
        lambda: [f"{alias}={name}" for alias, name in literal(module(CONFIG), "_attraliases").items()], our_aliases),
    "functions in expressions": Table(
        lambda: compared_with(module(CONFIG), "fun_name"),
        strings_of("agent/logic/expression/expression_value.c", "functions[] =")),
    "operators in expressions": Table(
        their_operators,
        lambda: c_matches("agent/logic/expression/expression_field.c", "infixes[] =", r"\"(\S+)\" , \d+ , '.'")),
    "sections of the database": Table(
        lambda: literal(module(CONFIG), "_config_areas"), strings_of("cli/backup/restore_config.c", "sections[] =")),
    "global values": Table(
        lambda: first_arguments(package(), "get_global", "set_global"),
        lambda: c_strings("cli/backup/dump.c") + c_strings("cli/backup/dump_files.h"),
        {"dumps have them in keys.json": "master_(privacy|integrity)_key",
         "it follows from service.cfg": "logdirectory", "it follows from the nodes": "free_node_indexes"}),
    "files of a dump": Table(their_dump_files, strings_of("cli/backup/dump_files.h")),
}


# ---- users ----


def their_user_fields():
    """Confluent has no list of them. These are the names that it documents, sets, stores and restores."""
    found = list(items(assigned(module("config/attributes"), "user")))
    for tree in package().body:
        constants = {ast.unparse(node.targets[0]): node.value for node in tree.body if isinstance(node, ast.Assign)}
        changes = [call.args[-1] for call in calls(tree, "set_user") if call.args]
        keys = [key for change in changes if isinstance(change, ast.Dict) for key in change.keys]
        found += strings(*(constants.get(ast.unparse(key), key) for key in keys))
    for node in of_kind(definitions(module(CONFIG))["_true_set_user"], ast.Subscript):
        found += strings(node.slice) if ast.unparse(node.value) == "user" else []
    restored, = (strings(node.iter) for node in of_kind(module(CONFIG), ast.For) if "cryptpass" in strings(node.iter))
    return shortened(found + restored, c_strings(ACCOUNT_RULES + ".c", "bool account_attribute_is_secret("))


def our_user_fields():
    """Any field is stored. What counts is whether it is a credential, which has to be hashed or sealed."""
    return (c_strings(ACCOUNT_RULES + ".c", "bool account_attribute_is_secret(") +
            c_strings("agent/access/accounts/account.c", "bool account_needs_hash(") +
            c_strings("agent/access/accounts/account.h"))


USERS = {
    "fields of a user": Table(
        their_user_fields, our_user_fields,
        {"they are no secrets": "authid|webauthid|authenticators"}),
    "roles": Table(lambda: literal(module(CONFIG), "_validroles"), strings_of(ACCOUNT_RULES + ".h")),
}


@pytest.mark.real_confluent
@since(3, 15, 5, why="its roles lack two rules")
def test_the_built_in_roles_have_exactly_the_rules_of_confluent():
    def rules(sections):
        return {f"{section}: {role} {operation} {path}" for section, roles in sections.items()
                for role, operations in roles.items() for operation, paths in operations.items() for path in paths}

    import yaml  # pylint: disable=import-outside-toplevel # it comes with confluent
    text, = c_strings("agent/access/accounts/roles.c", "builtin[] =")
    theirs = {section: literal(module("auth"), f"_{section}") for section in ("allowedbyrole", "deniedbyrole")}
    differences = rules(yaml.safe_load(text)) ^ rules(theirs)
    assert not differences, f"only one side has these rules: {', '.join(sorted(differences))}"


# ---- the server ----


def their_settings():
    """One function reads the sections of both listeners."""
    listeners = first_arguments(module("main"), "_get_connector_config")
    found = []
    for call in calls(package(), "get_option", "get_int_option", "get_boolean_option", "has_option"):
        if len(call.args) == 2:
            sections = strings(call.args[0]) or listeners
            found += [f"[{section}] {option}" for section in sections for option in strings(call.args[1])]
    return found


def our_settings():
    paths = [path for top in ("agent", "cli") for path in (TOP / top).rglob("*.c") if '"[' in path.read_text("utf-8")]
    return [" ".join(pair) for path in paths for pair in c_matches(path, "", r'"(\[\w+\])" , "(\w+)"')]


def directives(text):
    return re.findall(r"^\w+=.*", text, re.MULTILINE)


def our_directives():
    """The drop-ins override a directive whatever its value is. They replace only the folders that they bind."""
    found = []
    for path in (TOP / "etc").glob("confluent*.service.conf"):
        for name, _, value in (line.partition("=") for line in directives(path.read_text("utf-8"))):
            if name == "BindPaths":
                _, top, folder = value.split(":")[1].split("/", 2)
                found.append({"run": "RuntimeDirectory=", "etc": "ConfigurationDirectory="}[top] + folder)
            elif not name.endswith("Directory"):
                found.append(f"{name}=")
    return found


def their_directives():
    return shortened(directives(shipped_unit()), [text for text in our_directives() if text.endswith("=")])


def their_log_numbers():
    """Each class assigns a range() to a tuple of names."""
    classes = definitions(module("log"))
    return [f"{name.id}={number}" for kind in ("Events", "DataTypes")
            for number, name in enumerate(of_kind(classes[kind], ast.Assign)[0].targets[0].elts)]


def our_log_numbers():
    names = {"TYPE_CONSOLE": "console", "TYPE_EVENT": "event", "EVENT_ATTACH": "clientconnect",
             "EVENT_DETACH": "clientdisconnect", "EVENT_DISCONNECT": "consoledisconnect",
             "EVENT_CONNECT": "consoleconnect", "EVENT_ROTATION": "logrollover"}
    found = c_matches("agent/confluent/consolelog/log_reader.c", "", r"\b((?:TYPE|EVENT)_\w+) = (\d+)")
    return [f"{names[name]}={number}" for name, number in found]


def their_boot_ports():
    trees = module("discovery/protocols/pxe"), module("discovery/protocols/ssdp")
    addresses = [call.args[0] for tree in trees for call in calls(tree, "bind")]
    return [ast.unparse(address.elts[1]) for address in addresses if isinstance(address, ast.Tuple)]


def their_boot_files():
    """Those that are no URLs."""
    offered = [node.value for node in of_kind(module("discovery/protocols/pxe"), ast.Assign)
               if "bootfile" in map(ast.unparse, node.targets)]
    return strings(*(value for value in offered if isinstance(value, ast.Constant) and value.value))


def found_boot_files():
    """What the inspection's pattern finds in confluent's module; without confluent, in a line of it."""
    pattern, = c_matches(BOOT, "#define BOOT_FILE", r"^# define BOOT_FILE (\S+)")
    text = (MODULES / "discovery/protocols/pxe.py").read_text("utf-8") if CONFLUENT else "b'confluent/x86_64/ipxe.efi'"
    return [path for path, _ in re.findall(ast.literal_eval(pattern), text)]


SERVER = {
    "boot files": Table(their_boot_files, found_boot_files),
    "folders for TFTP": Table(
        lambda: strings(assigned(definitions(program("osdeploy"))["install_tftp_content"], "candidates")),
        strings_of(BOOT, "folders[] =")),
    "options of service.cfg": Table(
        their_settings, our_settings,
        {"the agent reads the logs however they are rotated": r"\[log\] (when|backup_count|max_bytes|utc)",
         "the web server reaches confluent without the agent": r"\[http\] bind(port|group|perms)",
         "confluent applies them itself, to the accounts of BMCs": r"\[policy\] password(complexity|minlength)",
         "confluent answers DHCP itself": r"\[netboot\] ignorenics"}),
    "directives of its unit": Table(
        their_directives, our_directives,
        {"they don't concern the agent": "(Description|WantedBy|ConfigurationDirectoryMode|ProtectControlGroups)=.*",
         "the agent waits for confluent's socket": "Type=(forking|notify)|NotifyAccess=main",
         "the inspection knows this program": "ExecStart=/opt/confluent/bin/confluent( -f)?",
         "inside the unit, it finds confluent's own socket": "ExecStop=/opt/confluent/bin/confetty shutdown /",
         "the agent reads the user from the unit": "(User|Group|AmbientCapabilities)=.*",
         "it leaves /etc and /run writable": "ProtectSystem=true",
         "the drop-ins keep these folders": "(Cache|Logs)Directory=confluent"}),
    "records in the logs of consoles": Table(
        their_log_numbers, our_log_numbers,
        {"only other logs have them": "text=0|dictionary=1|stacktrace=6",
         "they have no text": "undefined=0|clearscreen=1"}),
    "ports for nodes that boot": Table(
        their_boot_ports, lambda: c_matches("agent/monitoring/check/inspect_ports.c", "confluent[] =", r"\d+"),
        {"a server may lack IPv6": "547"}),
}

TABLES = API | COMMANDS | PROTOCOL | DATABASE | USERS | SERVER


def assert_none_lacks(subject, theirs, ours, ignored=()):
    assert theirs, f"found no {subject} in confluent {version()}: tell the comparison where they are now"
    new = [name for name in sorted(set(theirs) - set(ours)) if not any(re.fullmatch(one, name) for one in ignored)]
    assert not new, f"confluent {version()} has {subject} that the product does not know: {', '.join(new)}"


@pytest.mark.real_confluent
@pytest.mark.parametrize("subject", TABLES)
def test_confluent_has_nothing_new(subject):
    table = TABLES[subject]
    assert_none_lacks(subject, table.theirs(), table.ours(), table.ignored.values())


def test_the_tables_of_the_product_are_found():
    """This runs without confluent, so whoever moves a table learns at once that the comparison reads it."""
    assert not [subject for subject, table in TABLES.items() if not table.ours()]
