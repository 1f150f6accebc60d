confluent_uuid: 531f3728-5931-4da9-972f-d733e0b93312
free_node_indexes: []
max_node_index: 8
