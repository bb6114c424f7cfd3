"""Turns a systemd service of the package into a unit of a host's service manager. Pure."""
import re
import shlex

from .host import Unit

# The units of 0.7 look at control groups, which the hosts lack. A variable in the environment tells to which unit a process belongs.
PROCESSES_BY_CGROUP = "grep -ls /conclave-rollout@ /proc/[0-9]*/cgroup"
PROCESSES_BY_VARIABLE = "grep -lsz ^UNIT=conclave-rollout@ /proc/[0-9]*/environ | sed s/environ/cgroup/"


def assignments(text: str) -> list[tuple[str, str]]:
    return re.findall(r"^(\w+)=(.*)$", text.replace("\\\n", " "), re.M)


def variables_in(environment_file: str) -> dict[str, str]:
    return {name: value.strip('"') for name, value in assignments(environment_file)}


def command_line(text: str, instance: str, variables: dict[str, str]) -> str:
    """As in systemd, the word $NAME becomes any number of arguments, and ${NAME} stays within one."""
    words = []
    for word in shlex.split(re.sub("%([%i])", lambda found: instance if found[1] == "i" else "%", text)):
        if re.fullmatch(r"\$\w+", word):
            words += shlex.split(variables[word[1:]])
        else:
            words.append(re.sub(r"\$\$|\$\{(\w+)\}", lambda found: variables[found[1]] if found[1] else "$", word))
    return shlex.join(word.replace(PROCESSES_BY_CGROUP, PROCESSES_BY_VARIABLE) for word in words)


def unit_of(name: str, service_file: str, variables: dict[str, str], timer_s: float | None = None) -> Unit:
    """`name` is like conclave-rollout@upgrades. A timer starts the service again `timer_s` after each end."""
    def lines(key: str) -> list[str]:
        return [command_line(text, name.partition("@")[2], variables) for found, text in assignments(service_file) if found == key]

    # ExecStopPost is played only after a condition that has failed. Its leading dash tells systemd to ignore a failure.
    skip = "".join(f"SERVICE_RESULT=exec-condition {line.removeprefix('-')} || true; " for line in lines("ExecStopPost"))
    conditions = "".join(f"{line} || {{ {skip}exit 0; }}\n" for line in lines("ExecCondition"))
    unit = Unit(f"export UNIT={name}\n{conditions}exec {lines('ExecStart')[0]}",
                success_statuses=(0, *map(int, " ".join(lines("SuccessExitStatus")).split())))
    if timer_s is not None:
        unit.restart_s, unit.restarts_after_success = timer_s, True
    return unit
