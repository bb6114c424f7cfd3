"""The cells that do not apply, and why. Every other cell has to pass."""

# Patterns for the row, the kind and the interface, and the reason. The first entry that matches counts.
EXEMPTIONS = [
    (".*", "shard", "command|console", "Only programs own shards."),
    (".*", "task|once", "console", "The console cannot take a running task or job away."),
    ("(?!breaking|logins|empty_variables).*", ".*", "console", "The console holds nothing, and only takes the holds of others away."),
    ("breaking", "task", ".*", "Removing a running task cancels it, so it has no next holder."),
    ("breaking", "shard|once", ".*", "There is no way to take a shard or a run of a job away."),
    ("fencing", "permit", ".*", "A permit has no fencing token, because several holders write at once."),
    ("late_writes", "lock|shared|leadership|once", "command", "COMMAND gets only a fencing token here, and has no write through its hold."),
    ("success", "shard", ".*", "The work on a shard has no end that could be reported."),
    ("limits", "task", "Python", "A queue in Python takes only an initial limit, which asks for the stored one if there is any."),
    ("nesting", "permit|leadership", "C\\+\\+", "Its handle may have moved to another thread, so the library cannot know who has it."),
    ("nesting", "task|shard", ".*", "A worker waits for any work that comes, and not for the work that it has."),
    ("nesting", "once", ".*", "A start during a run is skipped, and a standby's wait has a deadline."),
]
